package com.adaptris.core.jdbc;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Service;

public class JdbcService implements Service {
  private final Object connection;

  public JdbcService(Object connection) {
    this.connection = connection;
  }

  public Object getConnection() {
    return connection;
  }

  public String getUniqueId() {
    return null;
  }

  public void doService(AdaptrisMessage m) {}
}
