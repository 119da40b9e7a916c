package com.adaptris.fs;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;

/** Stands for Interlok's default way to write a file. A subclass stands for one that appends. */
public class NioWorker implements FsWorker {
  public void delete(File file) throws IOException {
    Files.delete(file.toPath());
  }
}
