package com.adaptris.fs;

import java.io.File;
import java.io.IOException;

public interface FsWorker {
  void delete(File file) throws IOException;
}
