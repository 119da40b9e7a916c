package com.adaptris.core.fs;

import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;
import com.adaptris.fs.NioWorker;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.Arrays;

/** Polls a folder once. Like Interlok's consumer it deletes each file, whatever has become of its message. */
public class FsConsumerImpl extends Thread {
  private final File folder;
  private final WorkflowImp workflow;

  public FsConsumerImpl(File folder, WorkflowImp workflow) {
    this.folder = folder;
    this.workflow = workflow;
    workflow.consumer = this;
  }

  @Override
  public void run() {
    Arrays.stream(folder.listFiles()).sorted().forEach(this::processFile);
  }

  protected int processFile(File file) {
    File renamed = new File(file + ".wip");
    try {
      Files.move(file.toPath(), renamed.toPath());
      workflow.onAdaptrisMessage(new DefaultAdaptrisMessageImp(file.getName()));
      new NioWorker().delete(renamed);
      return 1;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
