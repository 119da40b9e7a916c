package com.adaptris.core.ftp;

import com.adaptris.core.AdaptrisPollingConsumer;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;
import java.util.ArrayList;
import java.util.List;

/** Renames, reads and deletes the files of a server. As in Interlok, an interrupted thread cannot delete a file. */
public class FtpConsumer extends AdaptrisPollingConsumer {
  public Runnable download = () -> {};
  private final List<String> server;

  public FtpConsumer(List<String> server, WorkflowImp workflow) {
    super(workflow);
    this.server = server;
  }

  @Override
  protected int processMessages() {
    int count = 0;
    for (String file : new ArrayList<>(server)) {
      if (fetchAndProcess(file)) count++;
      if (!continueProcessingMessages(count)) break;
    }
    return count;
  }

  protected boolean fetchAndProcess(String file) {
    return processMessage(file, null);
  }

  private boolean processMessage(String file, String archive) {
    server.set(server.indexOf(file), file + "_wip");
    download.run();
    retrieveAdaptrisMessageListener().onAdaptrisMessage(new DefaultAdaptrisMessageImp(file));
    return !Thread.currentThread().isInterrupted() && server.remove(file + "_wip");
  }
}
