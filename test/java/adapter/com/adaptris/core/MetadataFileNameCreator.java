package com.adaptris.core;

public class MetadataFileNameCreator {
  public String createName(AdaptrisMessage m) {
    if (m.getMetadataValue("by-id") != null) return m.getUniqueId();
    return "file-" + m.getMetadataValue("file");
  }
}
