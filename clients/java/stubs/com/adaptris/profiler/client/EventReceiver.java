package com.adaptris.profiler.client;

public interface EventReceiver {}
