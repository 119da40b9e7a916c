package com.adaptris.core;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;

/** Has a new id each time that it comes in, as in Interlok. */
public class DefaultAdaptrisMessageImp implements AdaptrisMessage {
  private String id;
  private String content;
  private Map<String, String> metadata = new HashMap<>();
  private Map<Object, Object> objects = new HashMap<>();

  public DefaultAdaptrisMessageImp(String content) {
    this(content, UUID.randomUUID().toString());
  }

  public DefaultAdaptrisMessageImp(String content, String id) {
    this.content = content;
    this.id = id;
  }

  public String getUniqueId() {
    return id;
  }

  public void setUniqueId(String id) {
    this.id = id;
  }

  public String getMetadataValue(String key) {
    return metadata.get(key);
  }

  public void addMetadata(String key, String value) {
    metadata.put(key, value);
  }

  public Map<Object, Object> getObjectHeaders() {
    return objects;
  }

  public String getContent() {
    return content;
  }

  public void setContent(String content) {
    this.content = content;
  }

  public long getSize() {
    return content.getBytes(StandardCharsets.UTF_8).length;
  }

  public InputStream getInputStream() {
    return new ByteArrayInputStream(content.getBytes(StandardCharsets.UTF_8));
  }

  @Override
  public Object clone() throws CloneNotSupportedException {
    DefaultAdaptrisMessageImp m = (DefaultAdaptrisMessageImp) super.clone();
    m.metadata = new HashMap<>(metadata);
    m.objects = new HashMap<>(objects);
    return m;
  }
}
