package com.adaptris.core;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URL;
import java.util.Collections;

public class AdapterXStreamMarshallerFactory {
  public static class XStream {
    public final java.util.Set<String> handlers = new java.util.HashSet<>();

    public void alias(String name, Class<?> type) {
      if (type == DefaultEventHandler.class) handlers.add(name);
    }
  }

  public XStream configureXStream() {
    return new XStream();
  }

  public static void readXStreamConfigProperties() throws Exception {
    for (URL u : Collections.list(AdapterXStreamMarshallerFactory.class.getClassLoader().getResources("META-INF/adaptris/XStreamAlias.properties"))) {
      try (BufferedReader names = new BufferedReader(new InputStreamReader(u.openStream()))) {
        for (String name = names.readLine(); name != null; name = names.readLine()) Class.forName(name);
      }
    }
  }
}
