package com.adaptris.core.lms;

import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsConsumerImpl;
import java.io.File;

/** Leaves the deletion to a tracker. Interlok's tracker deletes the file as soon as its message is garbage. */
public class LargeFsConsumer extends FsConsumerImpl {
  public LargeFsConsumer(File folder, WorkflowImp workflow) {
    super(folder, workflow);
  }

  @Override
  protected void dispose(File renamed) {
    track(renamed, this);
  }

  void track(File file, Object marker) {
    file.delete();
  }
}
