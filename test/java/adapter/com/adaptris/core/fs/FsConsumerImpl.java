package com.adaptris.core.fs;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisPollingConsumer;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;
import com.adaptris.fs.NioWorker;
import java.io.File;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.TreeSet;

/** Deletes each file, whatever has become of its message. It enters folders as Interlok's traversing consumer does. */
public class FsConsumerImpl extends AdaptrisPollingConsumer {
  private final File folder;

  public FsConsumerImpl(File folder, WorkflowImp workflow) {
    super(workflow);
    this.folder = folder;
  }

  @Override
  protected int processMessages() {
    processFolder(folder);
    return 0;
  }

  private void processFolder(File folder) {
    for (File file : new TreeSet<>(Arrays.asList(folder.listFiles()))) {
      try {
        processFile(file);
      } catch (Exception e) {
        System.err.println("the consumer goes on after " + e);
      }
    }
  }

  protected int processFile(File file) throws Exception {
    if (file.isDirectory()) {
      processFolder(file);
      return 0;
    }

    File renamed = renameFile(file);
    retrieveAdaptrisMessageListener().onAdaptrisMessage(createAdaptrisMessage(renamed));
    dispose(renamed);
    return 1;
  }

  protected File renameFile(File file) throws Exception {
    return Files.move(file.toPath(), new File(file + ".wip").toPath()).toFile();
  }

  protected AdaptrisMessage createAdaptrisMessage(File renamed) throws Exception {
    return new DefaultAdaptrisMessageImp(renamed.getName());
  }

  protected void dispose(File renamed) throws Exception {
    new NioWorker().delete(renamed);
  }
}
