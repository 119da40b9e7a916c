package org.aspectj.lang;

public interface JoinPoint {
  Object getThis();

  Object[] getArgs();
}
