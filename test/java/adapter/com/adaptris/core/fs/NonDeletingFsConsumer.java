package com.adaptris.core.fs;

import com.adaptris.core.WorkflowImp;
import java.io.File;
import java.util.HashSet;
import java.util.Set;

/** Leaves each file in place, and reads it again only if the workflow has thrown an exception. */
public class NonDeletingFsConsumer extends FsConsumerImpl {
  public final Set<File> processed = new HashSet<>();
  private final Set<File> seen = new HashSet<>();

  public NonDeletingFsConsumer(File folder, WorkflowImp workflow) {
    super(folder, workflow);
  }

  @Override
  protected int processMessages() {
    seen.clear();
    super.processMessages();
    evict();
    return 0;
  }

  /** Forgets the files that this poll has not seen, as Interlok does if polls are more than 12 hours apart. */
  private void evict() {
    processed.retainAll(seen);
  }

  @Override
  protected int processFile(File file) throws Exception {
    seen.add(file);
    if (processed.contains(file)) return 0;

    retrieveAdaptrisMessageListener().onAdaptrisMessage(createAdaptrisMessage(file));
    processed.add(file);
    return 1;
  }
}
