package com.adaptris.fs;

public class AppendingFsWorker extends NioWorker {}
