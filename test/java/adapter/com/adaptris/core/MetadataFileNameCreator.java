package com.adaptris.core;

public class MetadataFileNameCreator {
  public String createName(AdaptrisMessage m) {
    return "file-" + m.getMetadataValue("file");
  }
}
