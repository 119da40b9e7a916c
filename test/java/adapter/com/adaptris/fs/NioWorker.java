package com.adaptris.fs;

/** Stands for Interlok's default way to write a file. A subclass stands for one that appends. */
public class NioWorker {}
