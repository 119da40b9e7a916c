package com.adaptris.core.fs;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisMessageProducer;
import com.adaptris.core.MetadataFileNameCreator;

/** Names a file as Interlok's does, and leaves the writing to the test. */
public class FsProducer implements AdaptrisMessageProducer {
  public interface Writer {
    void write(AdaptrisMessage m) throws Exception;
  }

  private final String id;
  private final Writer writer;

  public FsProducer(String id, Writer writer) {
    this.id = id;
    this.writer = writer;
  }

  public String getUniqueId() {
    return id;
  }

  public MetadataFileNameCreator getFilenameCreator() {
    return new MetadataFileNameCreator();
  }

  public String endpoint(AdaptrisMessage m) {
    return "file:/out";
  }

  public void produce(AdaptrisMessage m) throws Exception {
    m.addMetadata("producedname", getFilenameCreator().createName(m));
    writer.write(m);
  }

  public AdaptrisMessage request(AdaptrisMessage m) {
    throw new UnsupportedOperationException();
  }
}
