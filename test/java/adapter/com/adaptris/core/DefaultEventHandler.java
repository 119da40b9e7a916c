package com.adaptris.core;

public class DefaultEventHandler {}
