<aspectj>
  <aspects>
    <!-- An AspectJ before 1.8 lacks the required class. It then weaves nothing, and the class Weaving explains why. -->
    <aspect name="com.adaptris.failover.plugin.AdapterAspect"
            requires="org.aspectj.apache.bcel.classfile.annotation.RuntimeVisTypeAnnos"/>
    <aspect name="com.adaptris.failover.plugin.MessageAspect"
            requires="org.aspectj.apache.bcel.classfile.annotation.RuntimeVisTypeAnnos"/>
    <aspect name="com.adaptris.failover.plugin.FileConsumerAspect"
            requires="org.aspectj.apache.bcel.classfile.annotation.RuntimeVisTypeAnnos"/>
    <aspect name="com.adaptris.failover.plugin.ConsumerAspect"
            requires="org.aspectj.apache.bcel.classfile.annotation.RuntimeVisTypeAnnos"/>
  </aspects>
  <!-- AspectJ would copy advice into classes that load after the aspect, where it cannot access our package. -->
  <weaver options="-XnoInline"/>
</aspectj>
