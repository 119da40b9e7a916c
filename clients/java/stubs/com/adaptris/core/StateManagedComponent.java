package com.adaptris.core;

public interface StateManagedComponent {
  void requestStop();
}
