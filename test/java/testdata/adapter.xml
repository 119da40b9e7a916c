<!-- This adapter for the real Interlok posts each row of a file to a receiver. The test fills in the variables. -->
<adapter>
  <unique-id>shop</unique-id>
  <event-handler class="failover-event-handler"/>
  <channel-list>
    <channel>
      <unique-id>files</unique-id>
      <workflow-list>
        <standard-workflow>
          <unique-id>orders</unique-id>
          <consumer class="fs-consumer">
            <base-directory-url>file://$IN</base-directory-url>
            <reset-wip-files>true</reset-wip-files>
            <poller class="fixed-interval-poller">
              <poll-interval><unit>MILLISECONDS</unit><interval>200</interval></poll-interval>
            </poller>
          </consumer>
          <service-collection class="service-list">
            <services>
              <advanced-message-splitter-service>
                <unique-id>rows</unique-id>
                <splitter class="line-count-splitter"><split-on-line>1</split-on-line></splitter>
                <service class="service-list">
                  <services>
                    <!-- Unlike a JMS producer, an HTTP producer ignores an interrupt. This service fails instead. -->
                    <wait-service>
                      <wait-interval><unit>MILLISECONDS</unit><interval>10</interval></wait-interval>
                      <exception-on-interrupt>true</exception-on-interrupt>
                    </wait-service>
                    <standalone-producer>
                      <producer class="standard-http-producer">
                        <unique-id>to-shop</unique-id>
                        <url>$RECEIVER</url>
                      </producer>
                    </standalone-producer>
                  </services>
                </service>
              </advanced-message-splitter-service>
            </services>
          </service-collection>
        </standard-workflow>
      </workflow-list>
    </channel>
  </channel-list>
</adapter>
