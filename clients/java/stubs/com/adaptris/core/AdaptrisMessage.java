package com.adaptris.core;

import java.io.IOException;
import java.io.InputStream;
import java.util.Map;

public interface AdaptrisMessage extends Cloneable {
  String getUniqueId();

  void setUniqueId(String id);

  String getMetadataValue(String key);

  void addMetadata(String key, String value);

  Map<Object, Object> getObjectHeaders();

  String getContent();

  long getSize();

  InputStream getInputStream() throws IOException;

  Object clone() throws CloneNotSupportedException;
}
