package io.curvefs.objectstore.s3.http;

import java.io.ByteArrayInputStream;
import java.util.function.BiConsumer;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/** Parses the XML of S3 responses, whose elements contain either text or child elements. */
public final class S3XmlParser {
  private S3XmlParser() {}

  /**
   * Walks a document. Elements that precede an error are still reported.
   *
   * @param listener receives each element's name and text when the element ends, after its children
   * @throws XMLStreamException if the document is malformed or truncated
   */
  public static void walk(byte[] document, BiConsumer<String, String> listener)
      throws XMLStreamException {
    XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
    factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
    factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
    XMLStreamReader reader = factory.createXMLStreamReader(new ByteArrayInputStream(document));
    StringBuilder text = new StringBuilder();
    while (reader.hasNext()) {
      try {
        reader.next();
      } catch (RuntimeException e) { // as from the JDK's parser for a bad character in a DTD
        throw new XMLStreamException(e);
      }
      if (reader.isCharacters()) {
        text.append(reader.getText());
      } else if (reader.isEndElement()) {
        listener.accept(reader.getLocalName(), text.toString());
        text.setLength(0);
      } else if (reader.isStartElement()) {
        text.setLength(0);
      }
    }
  }
}
