package com.adaptris.core.fs;

public class FsHelper {
  public static java.net.URL createUrlFromString(String s, boolean backslashes) throws Exception {
    return new java.net.URL(s);
  }

  public static java.io.File createFileReference(java.net.URL url) {
    return new java.io.File(url.getPath());
  }
}
