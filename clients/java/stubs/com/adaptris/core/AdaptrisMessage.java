package com.adaptris.core;

import java.util.Map;

public interface AdaptrisMessage extends Cloneable {
  String getUniqueId();

  String getMetadataValue(String key);

  void addMetadata(String key, String value);

  Map getObjectMetadata();

  String getContent();

  Object clone() throws CloneNotSupportedException;
}
