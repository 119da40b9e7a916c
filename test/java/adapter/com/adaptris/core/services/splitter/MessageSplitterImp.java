package com.adaptris.core.services.splitter;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.DefaultAdaptrisMessageImp;

public class MessageSplitterImp {
  public AdaptrisMessage part(AdaptrisMessage whole, int n) {
    AdaptrisMessage part = new DefaultAdaptrisMessageImp(whole.getContent() + "/split:" + n);
    copyMetadata(whole, part);
    part.addMetadata("currentSplitCount", String.valueOf(n));
    return part;
  }

  protected void copyMetadata(AdaptrisMessage parent, AdaptrisMessage child) {
    child.addMetadata("name", parent.getMetadataValue("name"));
    child.addMetadata("adpparentguid", parent.getUniqueId());
  }
}
