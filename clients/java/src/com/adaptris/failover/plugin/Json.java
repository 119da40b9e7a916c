package com.adaptris.failover.plugin;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reads the instance's answers. A value is a Map, a List, a String, or the text of a number or word. */
final class Json {
  private final String text;
  private int at;

  private Json(String text) {
    this.text = text;
  }

  /** Returns an empty map for what is no object, such as the page of a proxy. */
  @SuppressWarnings("unchecked")
  static Map<String, Object> object(String text) {
    try {
      return (Map<String, Object>) new Json(text).value();
    } catch (IndexOutOfBoundsException | ClassCastException e) {
      return new HashMap<>();
    }
  }

  /** The next character that counts; commas and colons do not. */
  private char next() {
    while (" \t\r\n,:".indexOf(text.charAt(at)) >= 0) at++;
    return text.charAt(at);
  }

  private Object value() {
    switch (next()) {
      case '{':
        Map<String, Object> map = new HashMap<>();
        for (at++; next() != '}'; ) map.put((String) value(), value());
        at++;
        return map;
      case '[':
        List<Object> list = new ArrayList<>();
        for (at++; next() != ']'; ) list.add(value());
        at++;
        return list;
      case '"':
        return string();
      default:
        int from = at;
        for (; at < text.length() && " \t\r\n,]}".indexOf(text.charAt(at)) < 0; at++) {}
        return text.substring(from, at);
    }
  }

  private String string() {
    StringBuilder b = new StringBuilder();
    for (char c = text.charAt(++at); c != '"'; c = text.charAt(++at)) {
      if (c == '\\') {
        c = text.charAt(++at);
        int control = "bfnrt".indexOf(c);
        if (control >= 0) c = "\b\f\n\r\t".charAt(control);
        if (c == 'u') {
          c = (char) Integer.parseInt(text.substring(at + 1, at + 5), 16);
          at += 4;
        }
      }
      b.append(c);
    }
    at++;
    return b.toString();
  }

  /** Writes a text in quotes. */
  static String quote(String s) {
    StringBuilder b = new StringBuilder(s.length() + 2).append('"');
    for (int i = 0; i < s.length(); i++) {
      char c = s.charAt(i);
      if (c == '"' || c == '\\') b.append('\\').append(c);
      else if (c < ' ') b.append(String.format("\\u%04x", (int) c));
      else b.append(c);
    }
    return b.append('"').toString();
  }
}
