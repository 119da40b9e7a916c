package com.adaptris.core.fs;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisMessageProducer;
import com.adaptris.core.FormattedFilenameCreator;
import com.adaptris.core.MetadataFileNameCreator;
import com.adaptris.fs.AppendingFsWorker;
import com.adaptris.fs.NioWorker;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;

/** Names a file as Interlok's does, writes it, and leaves the journal to the test. */
public class FsProducer implements AdaptrisMessageProducer {
  public interface Writer {
    void write(AdaptrisMessage m) throws Exception;
  }

  public String format; // This is the format of the file's name. If it is null, metadata names the file.
  private final String id;
  private final Path folder;
  private final Writer writer;

  public FsProducer(String id, Path folder, Writer writer) {
    this.id = id;
    this.folder = folder;
    this.writer = writer;
  }

  public String getUniqueId() {
    return id;
  }

  public Object getFilenameCreator() {
    return format != null ? new FormattedFilenameCreator(format) : new MetadataFileNameCreator();
  }

  private String nameOf(AdaptrisMessage m) {
    if (format != null) return new FormattedFilenameCreator(format).createName(m);
    return new MetadataFileNameCreator().createName(m);
  }

  public NioWorker getFsWorker() {
    return id.startsWith("appends") ? new AppendingFsWorker() : new NioWorker();
  }

  public String endpoint(AdaptrisMessage m) {
    return "file:" + folderOf(m);
  }

  /** Gives each content a folder of its own, unless the metadata "folder" names one. */
  private Path folderOf(AdaptrisMessage m) {
    String named = m.getMetadataValue("folder");
    return folder.resolve(named != null ? named : id + "-" + Objects.hash(m.getMetadataValue("name"), m.getContent()));
  }

  public void produce(AdaptrisMessage m) throws Exception {
    m.addMetadata("producedname", nameOf(m));
    Path file = Files.createDirectories(folderOf(m)).resolve(nameOf(m));
    Files.write(file, m.getContent().getBytes(StandardCharsets.UTF_8));
    writer.write(m);
  }

  public AdaptrisMessage request(AdaptrisMessage m) {
    throw new UnsupportedOperationException();
  }
}
