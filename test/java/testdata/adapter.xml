<!-- This is a Go template of an adapter for the real Interlok. It has a channel for each row of the table of stops. -->
<adapter>
  <unique-id>shop</unique-id>
  <event-handler class="failover-event-handler"/>
  <channel-list>
    {{range .Feeds}}
    <channel>
      <unique-id>{{.Name}}</unique-id>
      {{if eq .Consumer "ftp"}}
      <consume-connection class="ftp-connection"/>
      {{else if eq .Consumer "jms"}}
      <consume-connection class="jms-connection">{{template "broker" $}}</consume-connection>
      {{else if eq .Consumer "jetty"}}
      <consume-connection class="jetty-http-connection"><port>{{.Port}}</port></consume-connection>
      {{end}}
      <produce-connection class="jms-connection">
        <!-- Interlok refuses a channel whose two connections to one broker both have the default handler. -->
        <connection-error-handler class="null-connection-error-handler"/>
        {{template "broker" $}}
      </produce-connection>
      <workflow-list>
        <{{.Workflow}}-workflow>
          <unique-id>orders</unique-id>
          {{if eq .Consumer "folder"}}
          <consumer class="fs-consumer">
            <base-directory-url>file://{{.Dir}}</base-directory-url>
            <reset-wip-files>true</reset-wip-files>
            {{template "poller"}}
          </consumer>
          {{else if eq .Consumer "ftp"}}
          <consumer class="ftp-consumer">
            <ftp-endpoint>ftp://shop:shop@127.0.0.1:{{$.FTPPort}}/</ftp-endpoint>
            <work-directory>/{{.Name}}</work-directory>
            {{template "poller"}}
          </consumer>
          {{else if eq .Consumer "jms"}}
          <consumer class="jms-queue-consumer"><queue>{{.Name}}</queue></consumer>
          {{else if eq .Consumer "jdbc"}}
          <consumer class="polling-trigger">{{template "poller"}}</consumer>
          {{else if eq .Consumer "jetty"}}
          <consumer class="jetty-message-consumer"><path>/orders</path></consumer>
          {{if eq .Workflow "pooling"}}<jetty-pooling-workflow-interceptor/>{{end}}
          {{end}}
          <service-collection class="service-list">
            <services>
              {{if eq .Consumer "jdbc"}}
              {{$which := "1 = 1"}}
              {{if eq .Workflow "pooling"}}
              <!-- Each thread of a pool claims its row, or several would read the same one. -->
              <jdbc-raw-data-capture-service>
                {{template "database" $}}
                <statement>
                  update {{.Name}} set claim = ?
                  where claim is null and name = (select min(name) from {{.Name}} where claim is null)
                </statement>
                <jdbc-string-statement-parameter><query-type>id</query-type></jdbc-string-statement-parameter>
              </jdbc-raw-data-capture-service>
              {{$which = "claim = '%message{%uniqueId}'"}}
              {{end}}
              <jdbc-data-query-service>
                {{template "database" $}}
                <statement-creator class="jdbc-configured-sql-statement">
                  <statement>select coalesce(min(name), 'none') as name from {{.Name}} where {{$which}}</statement>
                </statement-creator>
                <result-set-translator class="jdbc-first-row-metadata-translator">
                  <metadata-key-prefix>row</metadata-key-prefix>
                </result-set-translator>
              </jdbc-data-query-service>
              <payload-from-template><template>%message{row_NAME}</template></payload-from-template>
              {{end}}
              <standalone-producer>
                <producer class="standard-http-producer">
                  <unique-id>begin</unique-id>
                  <url>{{$.URL}}/begun</url>
                </producer>
              </standalone-producer>
              <!-- An HTTP producer ignores an interrupt. This service fails instead. -->
              <wait-service>
                <wait-interval><unit>MILLISECONDS</unit><interval>10</interval></wait-interval>
                <exception-on-interrupt>true</exception-on-interrupt>
              </wait-service>
              {{if eq .Consumer "jdbc"}}
              <standalone-producer>
                <producer class="standard-http-producer">
                  <unique-id>finish</unique-id>
                  <url>{{$.URL}}/done</url>
                </producer>
              </standalone-producer>
              <jdbc-raw-data-capture-service>
                {{template "database" $}}
                <statement>delete from {{.Name}} where name = ?</statement>
                <jdbc-string-statement-parameter><query-type>payload</query-type></jdbc-string-statement-parameter>
              </jdbc-raw-data-capture-service>
              {{end}}
            </services>
          </service-collection>
          {{if ne .Consumer "jdbc"}}
          <producer class="jms-queue-producer"><unique-id>finish</unique-id><queue>done</queue></producer>
          {{end}}
        </{{.Workflow}}-workflow>
      </workflow-list>
    </channel>
    {{end}}
  </channel-list>
</adapter>

{{define "poller"}}
<poller class="fixed-interval-poller">
  <poll-interval><unit>MILLISECONDS</unit><interval>300</interval></poll-interval>
</poller>
{{end}}

{{define "broker"}}
<vendor-implementation class="basic-active-mq-implementation">
  <broker-url>tcp://127.0.0.1:{{.BrokerPort}}</broker-url>
</vendor-implementation>
{{end}}

{{define "database"}}
<connection class="jdbc-connection">
  <driver-imp>org.apache.derby.client.ClientAutoloadedDriver</driver-imp>
  <connect-url>jdbc:derby://127.0.0.1:{{.DatabasePort}}/memory:shop</connect-url>
</connection>
{{end}}
