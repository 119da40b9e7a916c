package com.adaptris.core;

import java.util.Date;

/** Names a file after the id of its message and the time. */
public class FormattedFilenameCreator {
  private final String format;

  public FormattedFilenameCreator(String format) {
    this.format = format;
  }

  public String getFilenameFormat() {
    return format;
  }

  public String createName(AdaptrisMessage m) {
    return String.format(format, m.getUniqueId(), new Date());
  }
}
