package com.adaptris.core.fs;

import com.adaptris.core.WorkflowImp;
import java.io.File;
import java.util.HashSet;
import java.util.Set;

/** Leaves each file in place, and reads it again only if the workflow has thrown an exception. */
public class NonDeletingFsConsumer extends FsConsumerImpl {
  private final Set<File> processed = new HashSet<>();

  public NonDeletingFsConsumer(File folder, WorkflowImp workflow) {
    super(folder, workflow);
  }

  @Override
  protected int processFile(File file) throws Exception {
    if (processed.contains(file)) return 0;

    retrieveAdaptrisMessageListener().onAdaptrisMessage(createAdaptrisMessage(file));
    processed.add(file);
    return 1;
  }
}
