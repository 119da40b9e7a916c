<aspectj>
  <aspects>
    <aspect name="com.adaptris.failover.plugin.MessageAspect"/>
  </aspects>
</aspectj>
