package io.curvefs.objectstore.s3.http;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.function.BiConsumer;
import javax.xml.parsers.DocumentBuilder;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;
import org.w3c.dom.Element;
import org.xml.sax.SAXException;
import org.xml.sax.helpers.DefaultHandler;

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

  /** Returns the root of a small document. */
  public static Element parse(byte[] document) throws IOException {
    try {
      DocumentBuilderFactory factory = DocumentBuilderFactory.newDefaultInstance();
      factory.setFeature("http://apache.org/xml/features/disallow-doctype-decl", true);
      DocumentBuilder builder = factory.newDocumentBuilder();
      builder.setErrorHandler(new DefaultHandler()); // the default one prints each error
      return builder.parse(new ByteArrayInputStream(document)).getDocumentElement();
    } catch (ParserConfigurationException | SAXException e) {
      throw new IOException("the response is malformed XML: " + e.getMessage(), e);
    }
  }
}
