package io.curvefs.objectstore.aws;

import java.io.ByteArrayInputStream;
import java.util.function.BiConsumer;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/** The XML that stores answer with: elements that hold either text or others. */
final class Xml {
  private Xml() {}

  /**
   * Walks through a document. What came before an error has been told.
   *
   * @param listener hears name and text of each element as it ends, after all that are in it
   * @throws XMLStreamException when it is none, or breaks off
   */
  static void walk(byte[] document, BiConsumer<String, String> listener) throws XMLStreamException {
    XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
    factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
    factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
    XMLStreamReader reader = factory.createXMLStreamReader(new ByteArrayInputStream(document));
    StringBuilder text = new StringBuilder();
    while (reader.hasNext()) {
      reader.next();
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
