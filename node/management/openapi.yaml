openapi: 3.1.0
info:
  title: Warren HTTP API
  version: "4.2"
  description: |
    The HTTP API of a Warren node. Every node answers for the whole cluster. Paths, fields, status codes and error bodies are those of RabbitMQ's
    management API; `version` above is the release that it is compatible with. In a path the default virtual host is `%2F`.

    Rows of lists and single objects can be cut with the parameter `columns`: then only the fields that it names are there. With `disable_stats=true` the fields that
    change all the time are missing.

    Answers are linearizable: they include every change that any node has answered before the request. Without a majority of the nodes, answers come from the
    node's own copy and have the header `Warren-Stale: true`. The overview, nodes, health checks and metrics always come from the node's own copy.

    What changes something and comes from a page of another site in a browser is refused with 403.

    Any request may be refused with 429 if its user has too many in progress, or with 503 if the node has. Both have the header `Retry-After`.
    A path and query above 8 KiB are refused with 414. docs/limits.md has the numbers.
  license: {name: See LICENSE, identifier: LicenseRef-Warren}
servers:
  - url: /api
security:
  - basic: []
tags:
  - {name: Overview, description: "What the cluster and the program are"}
  - {name: Nodes, description: "Nodes, the cluster, and who leads it"}
  - {name: Connections, description: "Connections and channels of clients"}
  - {name: Exchanges, description: "Exchanges"}
  - {name: Queues, description: "Queues and their messages"}
  - {name: Bindings, description: "Bindings"}
  - {name: Consumers, description: "Consumers"}
  - {name: MQTT, description: "Sessions and retained messages of MQTT clients"}
  - {name: Virtual hosts, description: "Virtual hosts and their limits"}
  - {name: Users, description: "Users, permissions and their limits"}
  - {name: Policies, description: "Policies, operator policies and parameters"}
  - {name: Definitions, description: "All that is declared, in one document, and backups"}
  - {name: Health, description: "Health checks"}
  - {name: Features, description: "Feature flags and deprecated features"}
paths:
  /overview:
    get:
      tags: [Overview]
      operationId: getOverview
      summary: The cluster at a glance
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}, {$ref: '#/components/parameters/lengths_age'}, {$ref: '#/components/parameters/lengths_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Overview'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster-name:
    get:
      tags: [Overview]
      operationId: getClusterName
      summary: The name of the cluster
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Name'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Overview]
      operationId: putClusterName
      summary: Names the cluster
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Name'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /whoami:
    get:
      tags: [Overview]
      operationId: getWhoami
      summary: Who is logged in
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/WhoAmI'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /version:
    get:
      tags: [Overview]
      operationId: getVersion
      summary: The RabbitMQ release whose API this is
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Text'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /extensions:
    get:
      tags: [Overview]
      operationId: getExtensions
      summary: "Extensions of the web interface: none"
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Nothing'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /auth:
    get:
      tags: [Overview]
      operationId: getAuth
      summary: How to log in
      security: []
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/AuthMethods'}}}}
        "503": {$ref: '#/components/responses/Unavailable'}
  /login:
    post:
      tags: [Overview]
      operationId: postLogin
      summary: Checks a name and a password of a form
      security: []
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {$ref: '#/components/schemas/Login'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Text'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /auth/hash_password/{password}:
    parameters: [{$ref: '#/components/parameters/password'}]
    get:
      tags: [Overview]
      operationId: getAuthHashPasswordPassword
      summary: The hash of a password in the form that RabbitMQ imports
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Hash'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /auth/attempts/{node}:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Overview]
      operationId: getAuthAttemptsNode
      summary: Logins that were tried on a node, by protocol
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Attempts'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Attempts'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Overview]
      operationId: deleteAuthAttemptsNode
      summary: Counts them anew
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /auth/attempts/{node}/source:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Overview]
      operationId: getAuthAttemptsNodeSource
      summary: Logins that were tried on a node, by address and user
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Attempts'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Attempts'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Overview]
      operationId: deleteAuthAttemptsNodeSource
      summary: Counts them anew
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /config/effective:
    get:
      tags: [Overview]
      operationId: getConfigEffective
      summary: The settings that the node runs with, without secrets
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Settings'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /reset:
    delete:
      tags: [Overview]
      operationId: deleteReset
      summary: Where RabbitMQ throws its statistics away. Here they are kept
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /reset/{node}:
    parameters: [{$ref: '#/components/parameters/node'}]
    delete:
      tags: [Overview]
      operationId: deleteResetNode
      summary: Where RabbitMQ throws its statistics away. Here they are kept
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /openapi.yaml:
    get:
      tags: [Overview]
      operationId: getOpenapiYaml
      summary: This description
      security: []
      responses:
        "200": {description: OK, content: {application/yaml: {}}}
        "503": {$ref: '#/components/responses/Unavailable'}
  /nodes:
    get:
      tags: [Nodes]
      operationId: getNodes
      summary: The nodes of the cluster
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/node_stats_age'}, {$ref: '#/components/parameters/node_stats_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Node'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Node'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /nodes/{node}:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Nodes]
      operationId: getNodesNode
      summary: One node
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/node_stats_age'}, {$ref: '#/components/parameters/node_stats_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /nodes/{node}/memory:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Nodes]
      operationId: getNodesNodeMemory
      summary: What the memory of a node is used for, in bytes
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/NodeMemory'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /nodes/{node}/memory/relative:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Nodes]
      operationId: getNodesNodeMemoryRelative
      summary: The same, in percent of what is resident
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/NodeMemory'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /nodes/{node}/stop:
    parameters: [{$ref: '#/components/parameters/node'}]
    post:
      tags: [Nodes]
      operationId: postNodesNodeStop
      summary: Stops the node in order, as SIGTERM does. It has to be the one that is asked
      responses:
        "202": {description: Begun}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster:
    get:
      tags: [Nodes]
      operationId: getCluster
      summary: Members, leader, term and log of the Raft group
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/events:
    get:
      tags: [Nodes]
      operationId: getClusterEvents
      summary: Elections, lost nodes, maintenance and alarms, the newest first
      description: 'The last 500 events, merged from all nodes that answer. It needs no leader.'
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/ClusterEvent'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/ClusterEvent'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/nodes/{node}:
    parameters: [{$ref: '#/components/parameters/node'}]
    delete:
      tags: [Nodes]
      operationId: deleteClusterNodesNode
      summary: Removes a node from the cluster for good
      description: 'A running node stops. The answer is 409 if no majority would remain, or if the name is ambiguous.'
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "409": {$ref: '#/components/responses/Conflict'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/nodes/{node}/drain:
    parameters: [{$ref: '#/components/parameters/node'}]
    post:
      tags: [Nodes]
      operationId: postClusterNodesNodeDrain
      summary: Puts a node into maintenance mode
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/DrainRequest'}}}}
      responses:
        "200": {description: Done, content: {application/json: {schema: {$ref: '#/components/schemas/Drained'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "409": {$ref: '#/components/responses/Conflict'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/nodes/{node}/revive:
    parameters: [{$ref: '#/components/parameters/node'}]
    post:
      tags: [Nodes]
      operationId: postClusterNodesNodeRevive
      summary: Puts a node back into service
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/time/reset:
    post:
      tags: [Nodes]
      operationId: postClusterTimeReset
      summary: Aligns the cluster's time with the clocks of a majority
      responses:
        "200": {description: Done, content: {application/json: {schema: {$ref: '#/components/schemas/TimeReset'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "409": {$ref: '#/components/responses/Conflict'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/nodes/{node}/quorum-critical:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Nodes]
      operationId: getClusterNodesNodeQuorumCritical
      summary: Fails when the cluster would have no quorum without the node
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /cluster/nodes/{node}/reload:
    parameters: [{$ref: '#/components/parameters/node'}]
    post:
      tags: [Nodes]
      operationId: postClusterNodesNodeReload
      summary: Has a node read its settings and certificates again
      responses:
        "200": {description: Done, content: {application/json: {schema: {$ref: '#/components/schemas/Reloaded'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/nodes/{node}/log-level:
    parameters: [{$ref: '#/components/parameters/node'}]
    put:
      tags: [Nodes]
      operationId: putClusterNodesNodeLogLevel
      summary: Sets the least important log line that a node writes, until it reads its settings again or ends
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/LogLevel'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/leader:
    post:
      tags: [Nodes]
      operationId: postClusterLeader
      summary: Transfers leadership to the named voter, or to any
      description: 'The answer is 409 if the node is drained, and 503 if it lags behind the leader.'
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/LeaderRequest'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "409": {$ref: '#/components/responses/Conflict'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /cluster/state:
    get:
      tags: [Nodes]
      operationId: getClusterState
      summary: "The state of the node as checksums: equal on all nodes that have applied the same entry"
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/ClusterState'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /connections:
    get:
      tags: [Connections]
      operationId: getConnections
      summary: Connections of clients
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Connection'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Connection'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /connections/{connection}:
    parameters: [{$ref: '#/components/parameters/connection'}]
    get:
      tags: [Connections]
      operationId: getConnectionsConnection
      summary: One connection
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Connection'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Connections]
      operationId: deleteConnectionsConnection
      summary: Closes a connection with 320 and the text of the header X-Reason
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /connections/{connection}/channels:
    parameters: [{$ref: '#/components/parameters/connection'}]
    get:
      tags: [Connections]
      operationId: getConnectionsConnectionChannels
      summary: The channels of a connection
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Channel'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Channel'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /connections/{connection}/sessions:
    parameters: [{$ref: '#/components/parameters/connection'}]
    get:
      tags: [Connections]
      operationId: getConnectionsConnectionSessions
      summary: "Sessions of AMQP 1.0, which is not spoken here: always an error"
      responses:
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /connections/username/{user}:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      tags: [Connections]
      operationId: getConnectionsUsernameUser
      summary: Connections of a user
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Connection'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Connection'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Connections]
      operationId: deleteConnectionsUsernameUser
      summary: Closes the connections of a user
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/connections:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Connections]
      operationId: getVhostsVhostConnections
      summary: Connections to a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Connection'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Connection'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /channels:
    get:
      tags: [Connections]
      operationId: getChannels
      summary: Channels of clients
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Channel'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Channel'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /channels/{channel}:
    parameters: [{$ref: '#/components/parameters/channel'}]
    get:
      tags: [Connections]
      operationId: getChannelsChannel
      summary: One channel, with its consumers
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Channel'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/channels:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Connections]
      operationId: getVhostsVhostChannels
      summary: Channels in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Channel'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Channel'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges:
    get:
      tags: [Exchanges]
      operationId: getExchanges
      summary: Exchanges
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Exchange'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Exchange'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Exchanges]
      operationId: getExchangesVhost
      summary: Exchanges of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Exchange'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Exchange'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    get:
      tags: [Exchanges]
      operationId: getExchangesVhostExchange
      summary: One exchange
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Exchange'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Exchanges]
      operationId: putExchangesVhostExchange
      summary: Declares an exchange
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/ExchangeDeclaration'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Exchanges]
      operationId: deleteExchangesVhostExchange
      summary: Deletes an exchange
      parameters: [{$ref: '#/components/parameters/if-unused'}]
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}/bindings/source:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    get:
      tags: [Bindings]
      operationId: getExchangesVhostExchangeBindingsSource
      summary: Bindings from an exchange
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}/bindings/destination:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    get:
      tags: [Bindings]
      operationId: getExchangesVhostExchangeBindingsDestination
      summary: Bindings to an exchange
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}/publish:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    post:
      tags: [Exchanges]
      operationId: postExchangesVhostExchangePublish
      summary: Publishes a message
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Publish'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Published'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}/route:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    post:
      tags: [Exchanges]
      operationId: postExchangesVhostExchangeRoute
      summary: Tells where a message would go, and why
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/RouteQuestion'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Way'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /exchanges/{vhost}/{exchange}/delayed:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}]
    get:
      tags: [Exchanges]
      operationId: getExchangesVhostExchangeDelayed
      summary: Messages published to an exchange that wait for their time
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Delayed'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Delayed'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues:
    get:
      tags: [Queues]
      operationId: getQueues
      summary: Queues
      parameters: [{$ref: '#/components/parameters/queue_kind'}, {$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/enable_queue_totals'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}, {$ref: '#/components/parameters/lengths_age'}, {$ref: '#/components/parameters/lengths_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Queue'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Queue'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/detailed:
    get:
      tags: [Queues]
      operationId: getQueuesDetailed
      summary: Queues
      parameters: [{$ref: '#/components/parameters/queue_kind'}, {$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/enable_queue_totals'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}, {$ref: '#/components/parameters/lengths_age'}, {$ref: '#/components/parameters/lengths_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Queue'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Queue'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Queues]
      operationId: getQueuesVhost
      summary: Queues of a virtual host
      parameters: [{$ref: '#/components/parameters/queue_kind'}, {$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/enable_queue_totals'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}, {$ref: '#/components/parameters/lengths_age'}, {$ref: '#/components/parameters/lengths_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Queue'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Queue'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    get:
      tags: [Queues]
      operationId: getQueuesVhostQueue
      summary: One queue, with its consumers
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/disable_stats'}, {$ref: '#/components/parameters/enable_queue_totals'}, {$ref: '#/components/parameters/msg_rates_age'}, {$ref: '#/components/parameters/msg_rates_incr'}, {$ref: '#/components/parameters/lengths_age'}, {$ref: '#/components/parameters/lengths_incr'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Queue'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Queues]
      operationId: putQueuesVhostQueue
      summary: Declares a queue
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/QueueDeclaration'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Queues]
      operationId: deleteQueuesVhostQueue
      summary: Deletes a queue
      parameters: [{$ref: '#/components/parameters/if-unused'}, {$ref: '#/components/parameters/if-empty'}]
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/contents:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    delete:
      tags: [Queues]
      operationId: deleteQueuesVhostQueueContents
      summary: Removes the messages that wait in a queue
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/offsets:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    get:
      tags: [Queues]
      operationId: getQueuesVhostQueueOffsets
      summary: The stored offsets of a stream, with their lag
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/StoredOffset'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/StoredOffset'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/offsets/{name}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}, {$ref: '#/components/parameters/name'}]
    get:
      tags: [Queues]
      operationId: getQueuesVhostQueueOffsetsName
      summary: One stored offset
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/StoredOffset'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Queues]
      operationId: putQueuesVhostQueueOffsetsName
      summary: Creates or resets a stored offset
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/OffsetReset'}}}}
      responses:
        "201": {description: Created}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Queues]
      operationId: deleteQueuesVhostQueueOffsetsName
      summary: Deletes a stored offset
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/get:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    post:
      tags: [Queues]
      operationId: postQueuesVhostQueueGet
      summary: Takes messages out of a queue, or gives them back
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Get'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Messages'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/messages:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    get:
      tags: [Queues]
      operationId: getQueuesVhostQueueMessages
      summary: Shows or searches messages of a queue or stream without taking them
      parameters: [{$ref: '#/components/parameters/state'}, {$ref: '#/components/parameters/query_exchange'}, {$ref: '#/components/parameters/routing_key'}, {$ref: '#/components/parameters/headers'}, {$ref: '#/components/parameters/message_id'}, {$ref: '#/components/parameters/correlation_id'}, {$ref: '#/components/parameters/text'}, {$ref: '#/components/parameters/min_age'}, {$ref: '#/components/parameters/max_age'}, {$ref: '#/components/parameters/count'}, {$ref: '#/components/parameters/truncate'}, {$ref: '#/components/parameters/encoding'}, {$ref: '#/components/parameters/from'}, {$ref: '#/components/parameters/direction'}, {$ref: '#/components/parameters/start_time'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Browsed'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/messages/{id}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}, {$ref: '#/components/parameters/message'}]
    delete:
      tags: [Queues]
      operationId: deleteQueuesVhostQueueMessagesId
      summary: Deletes one message, unless it is unacknowledged
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/messages/{id}/retry:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}, {$ref: '#/components/parameters/message'}]
    post:
      tags: [Queues]
      operationId: postQueuesVhostQueueMessagesIdRetry
      summary: Makes a parked or delayed message ready, or returns a dead letter to the queue where it died last
      responses:
        "200": {description: OK, content: {application/json: {schema: {type: object, required: [queue], properties: {queue: {type: string, description: 'where the message is now'}}, additionalProperties: false}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/move:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    post:
      tags: [Queues]
      operationId: postQueuesVhostQueueMove
      summary: Moves messages to another queue, through an exchange, or back to where they died
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Move'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Moved'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/actions:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    post:
      tags: [Queues]
      operationId: postQueuesVhostQueueActions
      summary: "Actions of mirrored queues, which RabbitMQ has no more: always an error"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Action'}}}}
      responses:
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/{vhost}/{queue}/bindings:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    get:
      tags: [Bindings]
      operationId: getQueuesVhostQueueBindings
      summary: Bindings to a queue
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /delayed:
    get:
      tags: [Queues]
      operationId: getDelayed
      summary: Messages that wait for their time
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Delayed'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Delayed'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /delayed/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Queues]
      operationId: getDelayedVhost
      summary: Messages that wait for their time, in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Delayed'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Delayed'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /delayed/{vhost}/{id}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/id'}]
    delete:
      tags: [Queues]
      operationId: deleteDelayedVhostId
      summary: Cancels a delayed message
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/summary:
    get:
      tags: [MQTT]
      operationId: getMqttSummary
      summary: Counts sessions, subscriptions and retained messages
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/MQTTSummary'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/summary/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [MQTT]
      operationId: getMqttSummaryVhost
      summary: Counts sessions, subscriptions and retained messages of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/MQTTSummary'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/sessions:
    get:
      tags: [MQTT]
      operationId: getMqttSessions
      summary: Sessions, connected and absent
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {in: query, name: state, description: 'only sessions in this state', schema: {type: string, enum: [connected, absent]}}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/MQTTSession'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/MQTTSession'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/sessions/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [MQTT]
      operationId: getMqttSessionsVhost
      summary: Sessions of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}, {in: query, name: state, description: 'only sessions in this state', schema: {type: string, enum: [connected, absent]}}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/MQTTSession'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/MQTTSession'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/sessions/{vhost}/{client}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/client'}]
    get:
      tags: [MQTT]
      operationId: getMqttSessionsVhostClient
      summary: A session with its will and its connection
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/MQTTSession'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [MQTT]
      operationId: deleteMqttSessionsVhostClient
      summary: Disconnects a client and ends its session
      parameters: [{in: query, name: will, description: 'publish or discard; required if the session has a will', schema: {type: string}}]
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/sessions/{vhost}/{client}/subscriptions:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/client'}]
    get:
      tags: [MQTT]
      operationId: getMqttSessionsVhostClientSubscriptions
      summary: Subscriptions of a session
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/MQTTSubscription'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/MQTTSubscription'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/retained/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [MQTT]
      operationId: getMqttRetainedVhost
      summary: Retained messages that the user may read, by topic
      parameters: [{in: query, name: filter, description: 'a topic or an MQTT topic filter; without one, all topics', schema: {type: string}}, {in: query, name: after, description: 'next of an earlier answer', schema: {type: string}}, {in: query, name: count, description: 'messages; default 50', schema: {type: integer, minimum: 1, maximum: 500}}, {in: query, name: truncate, description: 'bytes of each payload; default 1024', schema: {type: integer, minimum: 0}}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/RetainedPage'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [MQTT]
      operationId: deleteMqttRetainedVhost
      summary: Deletes retained messages that the user may read and write
      parameters: [{in: query, name: filter, description: 'a topic or an MQTT topic filter; required', schema: {type: string}}, {in: query, name: after, description: 'next of an earlier answer', schema: {type: string}}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/RetainedDeleted'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /mqtt/retained/{vhost}/count:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [MQTT]
      operationId: getMqttRetainedVhostCount
      summary: Counts the retained messages that the user may read
      parameters: [{in: query, name: filter, description: 'a topic or an MQTT topic filter; without one, all topics', schema: {type: string}}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/RetainedCount'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/quorum/{vhost}/{queue}/replicas/add:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    post:
      tags: [Queues]
      operationId: postQueuesQuorumVhostQueueReplicasAdd
      summary: "Wants a replica of a queue on a node: true for each node of the cluster"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/OnNode'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/quorum/{vhost}/{queue}/replicas/delete:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    delete:
      tags: [Queues]
      operationId: deleteQueuesQuorumVhostQueueReplicasDelete
      summary: "Wants no replica of a queue on a node: true for nodes that are not in the cluster"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/OnNode'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/quorum/{vhost}/{queue}/status:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/queue'}]
    get:
      tags: [Queues]
      operationId: getQueuesQuorumVhostQueueStatus
      summary: The replicas of a queue
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Replicas'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/quorum/replicas/on/{node}/grow:
    parameters: [{$ref: '#/components/parameters/node'}]
    post:
      tags: [Queues]
      operationId: postQueuesQuorumReplicasOnNodeGrow
      summary: "Wants replicas of all queues on a node: true for each node of the cluster"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Anything'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /queues/quorum/replicas/on/{node}/shrink:
    parameters: [{$ref: '#/components/parameters/node'}]
    delete:
      tags: [Queues]
      operationId: deleteQueuesQuorumReplicasOnNodeShrink
      summary: "Wants no replicas on a node: true for nodes that are not in the cluster"
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /rebalance/queues:
    post:
      tags: [Queues]
      operationId: postRebalanceQueues
      summary: "Spreads the leaders of queues: nothing to do, the leader of the cluster leads all"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Anything'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings:
    get:
      tags: [Bindings]
      operationId: getBindings
      summary: Bindings
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Bindings]
      operationId: getBindingsVhost
      summary: Bindings of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings/{vhost}/e/{exchange}/q/{destination}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}, {$ref: '#/components/parameters/destination'}]
    get:
      tags: [Bindings]
      operationId: getBindingsVhostEExchangeQDestination
      summary: Bindings between an exchange and a queue
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    post:
      tags: [Bindings]
      operationId: postBindingsVhostEExchangeQDestination
      summary: Binds a queue to an exchange. Location names the new binding
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/BindRequest'}}}}
      responses:
        "201": {description: Made}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings/{vhost}/e/{exchange}/q/{destination}/{props}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}, {$ref: '#/components/parameters/destination'}, {$ref: '#/components/parameters/props'}]
    get:
      tags: [Bindings]
      operationId: getBindingsVhostEExchangeQDestinationProps
      summary: One binding
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Binding'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Bindings]
      operationId: deleteBindingsVhostEExchangeQDestinationProps
      summary: Removes a binding
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings/{vhost}/e/{exchange}/e/{destination}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}, {$ref: '#/components/parameters/destination'}]
    get:
      tags: [Bindings]
      operationId: getBindingsVhostEExchangeEDestination
      summary: Bindings between an exchange and another exchange
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Binding'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Binding'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    post:
      tags: [Bindings]
      operationId: postBindingsVhostEExchangeEDestination
      summary: Binds another exchange to an exchange. Location names the new binding
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/BindRequest'}}}}
      responses:
        "201": {description: Made}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /bindings/{vhost}/e/{exchange}/e/{destination}/{props}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/exchange'}, {$ref: '#/components/parameters/destination'}, {$ref: '#/components/parameters/props'}]
    get:
      tags: [Bindings]
      operationId: getBindingsVhostEExchangeEDestinationProps
      summary: One binding
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Binding'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Bindings]
      operationId: deleteBindingsVhostEExchangeEDestinationProps
      summary: Removes a binding
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /consumers:
    get:
      tags: [Consumers]
      operationId: getConsumers
      summary: Consumers
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Consumer'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Consumer'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /consumers/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Consumers]
      operationId: getConsumersVhost
      summary: Consumers in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Consumer'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Consumer'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts:
    get:
      tags: [Virtual hosts]
      operationId: getVhosts
      summary: Virtual hosts
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/VHost'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/VHost'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Virtual hosts]
      operationId: getVhostsVhost
      summary: One virtual host
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/VHost'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Virtual hosts]
      operationId: putVhostsVhost
      summary: Makes a virtual host, or changes what the body names
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/VHostPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Virtual hosts]
      operationId: deleteVhostsVhost
      summary: Deletes a virtual host with all that is in it
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/deletion/protection:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    post:
      tags: [Virtual hosts]
      operationId: postVhostsVhostDeletionProtection
      summary: Protects a virtual host from being deleted
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Anything'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Virtual hosts]
      operationId: deleteVhostsVhostDeletionProtection
      summary: Takes the protection away
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/start/{node}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/node'}]
    post:
      tags: [Virtual hosts]
      operationId: postVhostsVhostStartNode
      summary: "Starts a virtual host on a node: it runs wherever a node does"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Anything'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/permissions:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Virtual hosts]
      operationId: getVhostsVhostPermissions
      summary: Permissions in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Permission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Permission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhosts/{vhost}/topic-permissions:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Virtual hosts]
      operationId: getVhostsVhostTopicPermissions
      summary: Topic permissions in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/TopicPermission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/TopicPermission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhost-limits:
    get:
      tags: [Virtual hosts]
      operationId: getVhostLimits
      summary: Limits of virtual hosts
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/VHostLimits'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/VHostLimits'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhost-limits/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Virtual hosts]
      operationId: getVhostLimitsVhost
      summary: Limits of one virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/VHostLimits'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/VHostLimits'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /vhost-limits/{vhost}/{limit}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/limit'}]
    put:
      tags: [Virtual hosts]
      operationId: putVhostLimitsVhostLimit
      summary: "Sets a limit: max-connections, max-queues, max-message-bytes or max-topology-bytes"
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/LimitValue'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Virtual hosts]
      operationId: deleteVhostLimitsVhostLimit
      summary: Lifts a limit
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users:
    get:
      tags: [Users]
      operationId: getUsers
      summary: Users
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/User'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/User'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/without-permissions:
    get:
      tags: [Users]
      operationId: getUsersWithoutPermissions
      summary: Users without permissions in any virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/User'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/User'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/bulk-delete:
    post:
      tags: [Users]
      operationId: postUsersBulkDelete
      summary: Deletes users
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UserNames'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getUsersUser
      summary: One user
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Users]
      operationId: putUsersUser
      summary: "Makes a user or changes one. With If-None-Match: * only one that is not there"
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UserPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Users]
      operationId: deleteUsersUser
      summary: Deletes a user and closes its connections
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}/tags:
    parameters: [{$ref: '#/components/parameters/user'}]
    put:
      tags: [Users]
      operationId: putUsersUserTags
      summary: Sets the tags of a user and leaves the rest
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/UserTags'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}/password:
    parameters: [{$ref: '#/components/parameters/user'}]
    put:
      tags: [Users]
      operationId: putUsersUserPassword
      summary: Sets the password of a user and leaves the rest
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Password'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Users]
      operationId: deleteUsersUserPassword
      summary: Takes the password of a user away
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}/authenticate:
    parameters: [{$ref: '#/components/parameters/user'}]
    post:
      tags: [Users]
      operationId: postUsersUserAuthenticate
      summary: Checks the password of a user
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Password'}}}}
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Authenticated'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}/permissions:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getUsersUserPermissions
      summary: Permissions of a user
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Permission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Permission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /users/{user}/topic-permissions:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getUsersUserTopicPermissions
      summary: Topic permissions of a user
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/TopicPermission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/TopicPermission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /permissions:
    get:
      tags: [Users]
      operationId: getPermissions
      summary: Permissions
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Permission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Permission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /permissions/{vhost}/{user}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getPermissionsVhostUser
      summary: Permissions of a user in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Permission'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Users]
      operationId: putPermissionsVhostUser
      summary: Sets permissions
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/PermissionPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Users]
      operationId: deletePermissionsVhostUser
      summary: Takes permissions away
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /topic-permissions:
    get:
      tags: [Users]
      operationId: getTopicPermissions
      summary: Topic permissions
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/TopicPermission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/TopicPermission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /topic-permissions/{vhost}/{user}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getTopicPermissionsVhostUser
      summary: Topic permissions of a user in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/TopicPermission'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/TopicPermission'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Users]
      operationId: putTopicPermissionsVhostUser
      summary: Sets topic permissions for an exchange
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/TopicPermissionPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Users]
      operationId: deleteTopicPermissionsVhostUser
      summary: Takes all topic permissions away
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /topic-permissions/{vhost}/{user}/{exchange}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/user'}, {$ref: '#/components/parameters/exchange'}]
    delete:
      tags: [Users]
      operationId: deleteTopicPermissionsVhostUserExchange
      summary: Takes the topic permissions for an exchange away
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /user-limits:
    get:
      tags: [Users]
      operationId: getUserLimits
      summary: Limits of users
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/UserLimits'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/UserLimits'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /user-limits/{user}:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      tags: [Users]
      operationId: getUserLimitsUser
      summary: Limits of one user
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/UserLimits'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/UserLimits'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /user-limits/{user}/{limit}:
    parameters: [{$ref: '#/components/parameters/user'}, {$ref: '#/components/parameters/limit'}]
    put:
      tags: [Users]
      operationId: putUserLimitsUserLimit
      summary: "Sets a limit: max-connections or max-channels"
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/LimitValue'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Users]
      operationId: deleteUserLimitsUserLimit
      summary: Lifts a limit, or with the name all every limit
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /policies:
    get:
      tags: [Policies]
      operationId: getPolicies
      summary: Policies
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Policy'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Policy'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /policies/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Policies]
      operationId: getPoliciesVhost
      summary: Policies of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Policy'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Policy'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /policies/{vhost}/{policy}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/policy'}]
    get:
      tags: [Policies]
      operationId: getPoliciesVhostPolicy
      summary: One policy
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Policy'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Policies]
      operationId: putPoliciesVhostPolicy
      summary: Sets a policy
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/PolicyPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Policies]
      operationId: deletePoliciesVhostPolicy
      summary: Removes a policy
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /operator-policies:
    get:
      tags: [Policies]
      operationId: getOperatorPolicies
      summary: Operator policies
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Policy'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Policy'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /operator-policies/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Policies]
      operationId: getOperatorPoliciesVhost
      summary: Operator policies of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Policy'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Policy'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /operator-policies/{vhost}/{policy}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/policy'}]
    get:
      tags: [Policies]
      operationId: getOperatorPoliciesVhostPolicy
      summary: One operator policy
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Policy'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Policies]
      operationId: putOperatorPoliciesVhostPolicy
      summary: Sets an operator policy
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/PolicyPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Policies]
      operationId: deleteOperatorPoliciesVhostPolicy
      summary: Removes an operator policy
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /parameters:
    get:
      tags: [Policies]
      operationId: getParameters
      summary: Parameters
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Parameter'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Parameter'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /parameters/{component}:
    parameters: [{$ref: '#/components/parameters/component'}]
    get:
      tags: [Policies]
      operationId: getParametersComponent
      summary: Parameters of a component
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Parameter'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Parameter'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /parameters/{component}/{vhost}:
    parameters: [{$ref: '#/components/parameters/component'}, {$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Policies]
      operationId: getParametersComponentVhost
      summary: Parameters of a component in a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Parameter'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Parameter'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /parameters/{component}/{vhost}/{name}:
    parameters: [{$ref: '#/components/parameters/component'}, {$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/name'}]
    get:
      tags: [Policies]
      operationId: getParametersComponentVhostName
      summary: One parameter
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Parameter'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Policies]
      operationId: putParametersComponentVhostName
      summary: Sets a parameter
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/ParameterPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Policies]
      operationId: deleteParametersComponentVhostName
      summary: Removes a parameter
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /shovels:
    get:
      tags: [Policies]
      operationId: getShovels
      summary: Shovels of all virtual hosts, and how far they are
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Shovel'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Shovel'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /shovels/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Policies]
      operationId: getShovelsVhost
      summary: Shovels of a virtual host
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/Shovel'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/Shovel'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /shovels/vhost/{vhost}/{name}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/name'}]
    get:
      tags: [Policies]
      operationId: getShovelsVhostVhostName
      summary: The parameter of a shovel
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Parameter'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Policies]
      operationId: deleteShovelsVhostVhostName
      summary: Removes a shovel
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /shovels/vhost/{vhost}/{name}/restart:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/name'}]
    delete:
      tags: [Policies]
      operationId: deleteShovelsVhostVhostNameRestart
      summary: Has a shovel connect anew
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /shovels/vhost/{vhost}/{name}/offset:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/name'}]
    delete:
      tags: [Policies]
      operationId: deleteShovelsVhostVhostNameOffset
      summary: Deletes a shovel's offset in a remote stream, so that it starts at x-stream-offset
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /global-parameters:
    get:
      tags: [Policies]
      operationId: getGlobalParameters
      summary: Global parameters
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/GlobalParameter'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/GlobalParameter'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /global-parameters/{name}:
    parameters: [{$ref: '#/components/parameters/name'}]
    get:
      tags: [Policies]
      operationId: getGlobalParametersName
      summary: One global parameter
      parameters: [{$ref: '#/components/parameters/columns'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/GlobalParameter'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    put:
      tags: [Policies]
      operationId: putGlobalParametersName
      summary: Sets a global parameter
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/ParameterPut'}}}}
      responses:
        "201": {description: Made}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
    delete:
      tags: [Policies]
      operationId: deleteGlobalParametersName
      summary: Removes a global parameter
      responses:
        "204": {description: Done}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /definitions:
    get:
      tags: [Definitions]
      operationId: getDefinitions
      summary: The definitions of the whole cluster
      parameters: [{$ref: '#/components/parameters/download'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
    post:
      tags: [Definitions]
      operationId: postDefinitions
      summary: Declares what is not there yet, and sets parameters and policies, of the whole cluster
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
      responses:
        "200": {description: 'Done, but for what this broker refused', content: {application/json: {schema: {$ref: '#/components/schemas/Imported'}}}}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /all-configuration:
    get:
      tags: [Definitions]
      operationId: getAllConfiguration
      summary: The same as /definitions, by the name that it once had
      parameters: [{$ref: '#/components/parameters/download'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
    post:
      tags: [Definitions]
      operationId: postAllConfiguration
      summary: The same as /definitions
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
      responses:
        "200": {description: 'Done, but for what this broker refused', content: {application/json: {schema: {$ref: '#/components/schemas/Imported'}}}}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /definitions/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Definitions]
      operationId: getDefinitionsVhost
      summary: The definitions of a virtual host
      parameters: [{$ref: '#/components/parameters/download'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
    post:
      tags: [Definitions]
      operationId: postDefinitionsVhost
      summary: Declares what is not there yet, and sets parameters and policies, of a virtual host
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Definitions'}}}}
      responses:
        "200": {description: 'Done, but for what this broker refused', content: {application/json: {schema: {$ref: '#/components/schemas/Imported'}}}}
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /backup:
    get:
      tags: [Definitions]
      operationId: getBackup
      summary: An image of the whole cluster, messages included. Its last 32 bytes are the SHA-256 of all before
      responses:
        "200": {description: OK, content: {application/octet-stream: {}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "409": {$ref: '#/components/responses/Conflict'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /health/checks/alarms:
    get:
      tags: [Health]
      operationId: getHealthChecksAlarms
      summary: Fails while a node of the cluster is low on memory or disk
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/local-alarms:
    get:
      tags: [Health]
      operationId: getHealthChecksLocalAlarms
      summary: Fails while this node is
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/virtual-hosts:
    get:
      tags: [Health]
      operationId: getHealthChecksVirtualHosts
      summary: "Never fails: all are in one replicated state"
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/node-is-mirror-sync-critical:
    get:
      tags: [Health]
      operationId: getHealthChecksNodeIsMirrorSyncCritical
      summary: "Never fails: there are no mirrored queues"
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/port-listener/{port}:
    parameters: [{$ref: '#/components/parameters/port'}]
    get:
      tags: [Health]
      operationId: getHealthChecksPortListenerPort
      summary: Fails unless the node listens on a port
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/protocol-listener/{protocol}:
    parameters: [{$ref: '#/components/parameters/protocol'}]
    get:
      tags: [Health]
      operationId: getHealthChecksProtocolListenerProtocol
      summary: Fails unless the node listens for a protocol
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/certificate-expiration/{within}/{unit}:
    parameters: [{$ref: '#/components/parameters/within'}, {$ref: '#/components/parameters/unit'}]
    get:
      tags: [Health]
      operationId: getHealthChecksCertificateExpirationWithinUnit
      summary: Fails when a certificate of the node ends within so many units
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/node-is-quorum-critical:
    get:
      tags: [Health]
      operationId: getHealthChecksNodeIsQuorumCritical
      summary: Fails when the cluster would have no quorum without this node
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/metadata-store/initialized:
    get:
      tags: [Health]
      operationId: getHealthChecksMetadataStoreInitialized
      summary: Fails while the node does not know the present state of the cluster
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/metadata-store/initialized/with-data:
    get:
      tags: [Health]
      operationId: getHealthChecksMetadataStoreInitializedWithData
      summary: The same
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/quorum-queues-without-elected-leaders/all-vhosts:
    get:
      tags: [Health]
      operationId: getHealthChecksQuorumQueuesWithoutElectedLeadersAllVhosts
      summary: Fails while queues have no leader, which is that of the cluster
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/{pattern}:
    parameters: [{$ref: '#/components/parameters/pattern'}]
    get:
      tags: [Health]
      operationId: getHealthChecksQuorumQueuesWithoutElectedLeadersAllVhostsPatternPattern
      summary: Fails while queues have no leader, which is that of the cluster
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Health]
      operationId: getHealthChecksQuorumQueuesWithoutElectedLeadersVhostVhost
      summary: Fails while queues have no leader, which is that of the cluster
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}/pattern/{pattern}:
    parameters: [{$ref: '#/components/parameters/vhost'}, {$ref: '#/components/parameters/pattern'}]
    get:
      tags: [Health]
      operationId: getHealthChecksQuorumQueuesWithoutElectedLeadersVhostVhostPatternPattern
      summary: Fails while queues have no leader, which is that of the cluster
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/ready-to-serve-clients:
    get:
      tags: [Health]
      operationId: getHealthChecksReadyToServeClients
      summary: Fails while the node does not serve clients
      security: []
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/is-in-service:
    get:
      tags: [Health]
      operationId: getHealthChecksIsInService
      summary: Fails while the node takes no clients
      security: []
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/below-node-connection-limit:
    get:
      tags: [Health]
      operationId: getHealthChecksBelowNodeConnectionLimit
      summary: Fails when as many connections are open as may be
      security: []
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /health/checks/reached-target-cluster-size:
    get:
      tags: [Health]
      operationId: getHealthChecksReachedTargetClusterSize
      summary: Fails while fewer nodes run than are to
      security: []
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /healthchecks/node:
    get:
      tags: [Health]
      operationId: getHealthchecksNode
      summary: "The health check of RabbitMQ before 3.8: a failure has status 200 too"
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /healthchecks/node/{node}:
    parameters: [{$ref: '#/components/parameters/node'}]
    get:
      tags: [Health]
      operationId: getHealthchecksNodeNode
      summary: The same, of any node
      responses:
        "200": {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /aliveness-test/{vhost}:
    parameters: [{$ref: '#/components/parameters/vhost'}]
    get:
      tags: [Health]
      operationId: getAlivenessTestVhost
      summary: Sends a message through the queue aliveness-test and takes it out again
      responses:
        "200": {$ref: '#/components/responses/Healthy'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "503": {$ref: '#/components/responses/Unhealthy'}
  /feature-flags:
    get:
      tags: [Features]
      operationId: getFeatureFlags
      summary: Feature flags
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/FeatureFlag'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/FeatureFlag'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /feature-flags/{flag}/enable:
    parameters: [{$ref: '#/components/parameters/flag'}]
    put:
      tags: [Features]
      operationId: putFeatureFlagsFlagEnable
      summary: "Enables a feature flag: they are by themselves as soon as all nodes know them"
      requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/Anything'}}}}
      responses:
        "204": {description: Done}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "404": {$ref: '#/components/responses/NotFound'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /deprecated-features:
    get:
      tags: [Features]
      operationId: getDeprecatedFeatures
      summary: What will go in a later version
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/DeprecatedFeature'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/DeprecatedFeature'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
  /deprecated-features/used:
    get:
      tags: [Features]
      operationId: getDeprecatedFeaturesUsed
      summary: What of it is in use
      parameters: [{$ref: '#/components/parameters/columns'}, {$ref: '#/components/parameters/page'}, {$ref: '#/components/parameters/page_size'}, {$ref: '#/components/parameters/pagination'}, {$ref: '#/components/parameters/query_name'}, {$ref: '#/components/parameters/use_regex'}, {$ref: '#/components/parameters/sort'}, {$ref: '#/components/parameters/sort_reverse'}]
      responses:
        "200": {description: OK, content: {application/json: {schema: {oneOf: [{type: array, items: {$ref: '#/components/schemas/DeprecatedFeature'}}, {allOf: [{$ref: '#/components/schemas/Page'}, {properties: {items: {type: array, items: {$ref: '#/components/schemas/DeprecatedFeature'}}}}]}]}}}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthorized'}
        "503": {$ref: '#/components/responses/Unavailable'}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
  parameters:
    vhost: {in: path, name: vhost, required: true, description: 'name of a virtual host', schema: {type: string}}
    queue: {in: path, name: queue, required: true, description: 'name of a queue', schema: {type: string}}
    exchange: {in: path, name: exchange, required: true, description: 'name of an exchange; the default one is amq.default', schema: {type: string}}
    destination: {in: path, name: destination, required: true, description: 'name of a queue or exchange', schema: {type: string}}
    props: {in: path, name: props, required: true, description: 'properties_key of a binding', schema: {type: string}}
    node: {in: path, name: node, required: true, description: 'name or id of a node', schema: {type: string}}
    user: {in: path, name: user, required: true, description: 'name of a user', schema: {type: string}}
    password: {in: path, name: password, required: true, description: 'a password', schema: {type: string}}
    connection: {in: path, name: connection, required: true, description: 'name of a connection', schema: {type: string}}
    client: {in: path, name: client, required: true, description: 'id of an MQTT client', schema: {type: string}}
    channel: {in: path, name: channel, required: true, description: 'name of a channel', schema: {type: string}}
    policy: {in: path, name: policy, required: true, description: 'name of a policy', schema: {type: string}}
    name: {in: path, name: name, required: true, description: 'name of a parameter or a stored offset', schema: {type: string}}
    component: {in: path, name: component, required: true, description: 'component of a parameter', schema: {type: string}}
    limit: {in: path, name: limit, required: true, description: 'name of a limit', schema: {type: string}}
    id: {in: path, name: id, required: true, description: 'id of a delayed message', schema: {type: string}}
    message: {in: path, name: id, required: true, description: 'id of a browsed message', schema: {type: string}}
    flag: {in: path, name: flag, required: true, description: 'name of a feature flag', schema: {type: string}}
    port: {in: path, name: port, required: true, description: 'number of a port', schema: {type: string}}
    protocol: {in: path, name: protocol, required: true, description: 'a protocol, like amqp or http', schema: {type: string}}
    within: {in: path, name: within, required: true, description: 'a number of units', schema: {type: string}}
    unit: {in: path, name: unit, required: true, description: 'days, weeks, months or years', schema: {type: string}}
    pattern: {in: path, name: pattern, required: true, description: 'a regular expression', schema: {type: string}}
    columns: {in: query, name: columns, description: 'these fields only, separated by commas, with dots for one within another', schema: {type: string}}
    page: {in: query, name: page, description: 'a page, from 1; the answer is then an object', schema: {type: integer}}
    page_size: {in: query, name: page_size, description: 'items of a page, 1 to 500; 100', schema: {type: integer}}
    pagination: {in: query, name: pagination, description: 'the first page, when page is not given', schema: {type: boolean}}
    query_name: {in: query, name: name, description: 'only items whose name has this part; with pages only', schema: {type: string}}
    use_regex: {in: query, name: use_regex, description: 'name is a regular expression', schema: {type: boolean}}
    sort: {in: query, name: sort, description: 'the field to sort by', schema: {type: string}}
    sort_reverse: {in: query, name: sort_reverse, description: 'the last first', schema: {type: boolean}}
    disable_stats: {in: query, name: disable_stats, description: 'without what changes all the time', schema: {type: boolean}}
    enable_queue_totals: {in: query, name: enable_queue_totals, description: 'with disable_stats, but with the numbers of messages', schema: {type: boolean}}
    msg_rates_age: {in: query, name: msg_rates_age, description: 'samples of rates: how far back, in seconds', schema: {type: integer}}
    msg_rates_incr: {in: query, name: msg_rates_incr, description: 'and how many seconds apart', schema: {type: integer}}
    lengths_age: {in: query, name: lengths_age, description: 'samples of numbers of messages, how far back, in seconds', schema: {type: integer}}
    lengths_incr: {in: query, name: lengths_incr, description: 'and how many seconds apart', schema: {type: integer}}
    node_stats_age: {in: query, name: node_stats_age, description: 'samples of numbers of nodes, how far back, in seconds', schema: {type: integer}}
    node_stats_incr: {in: query, name: node_stats_incr, description: 'and how many seconds apart', schema: {type: integer}}
    if-unused: {in: query, name: if-unused, description: 'only if nothing uses it', schema: {type: boolean}}
    if-empty: {in: query, name: if-empty, description: 'only if it holds no message', schema: {type: boolean}}
    state: {in: query, name: state, description: 'some of ready, unacknowledged, parked, delayed, separated by commas', schema: {type: string}}
    query_exchange: {in: query, name: exchange, description: 'only messages published to this exchange', schema: {type: string}}
    routing_key: {in: query, name: routing_key, description: 'only messages published with this key', schema: {type: string}}
    headers: {in: query, name: headers, description: 'only messages with these headers, a JSON object; null matches any value, and a string also the integer or boolean that it spells', schema: {type: string}}
    message_id: {in: query, name: message_id, description: 'only messages with this property', schema: {type: string}}
    correlation_id: {in: query, name: correlation_id, description: 'only messages with this property', schema: {type: string}}
    text: {in: query, name: text, description: 'only messages whose payload contains this text; case-sensitive', schema: {type: string}}
    count: {in: query, name: count, description: 'messages to show, 1 to 500; 50', schema: {type: integer}}
    queue_kind: {name: kind, in: query, description: 'only streams, or only the other queues', schema: {enum: [queue, stream]}}
    direction: {in: query, name: direction, description: 'backward: newer messages of a stream first, by default from its end', schema: {enum: [forward, backward]}}
    start_time: {in: query, name: time, description: 'start at the messages that a stream received at this time (RFC 3339); from overrides it', schema: {type: string}}
    min_age: {in: query, name: min_age, description: 'only messages whose timestamp, set by the publisher, is at least so many seconds old', schema: {type: number}}
    max_age: {in: query, name: max_age, description: 'only messages whose timestamp, set by the publisher, is at most so many seconds old', schema: {type: number}}
    truncate: {in: query, name: truncate, description: 'bytes of a payload to show; 1024', schema: {type: integer}}
    encoding: {in: query, name: encoding, description: 'auto or base64', schema: {type: string}}
    from: {in: query, name: from, description: 'where to go on: next of another answer, or an offset of a stream', schema: {type: string}}
    download: {in: query, name: download, description: 'a name of a file for Content-Disposition', schema: {type: string}}
  responses:
    BadRequest: {description: The request makes no sense or was refused by the broker, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    Unauthorized: {description: 'The login is wrong (not_authorized), or the user may not do this (not_authorised)', content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    NotFound: {description: There is no such thing, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    Conflict: {description: Not in the state that it is in, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    PreconditionFailed: {description: It is protected or exists already, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    TooLarge: {description: The body has too many bytes or values, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    Unavailable: {description: 'Not now: no quorum, or the node is starting', content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    Healthy: {description: The check passed, content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
    Unhealthy: {description: The check failed, content: {application/json: {schema: {oneOf: [{$ref: '#/components/schemas/Health'}, {$ref: '#/components/schemas/Error'}]}}}}
  schemas:
    Error:
      type: object
      required: [error, reason]
      properties:
        error: {type: string}
        reason: {type: string}
      additionalProperties: false
    Page:
      description: 'A part of a list'
      type: object
      required: [total_count, item_count, filtered_count, page, page_size, page_count, items]
      properties:
        total_count: {type: integer}
        item_count: {type: integer}
        filtered_count: {type: integer}
        page: {type: integer}
        page_size: {type: integer}
        page_count: {type: integer}
        items: {type: array}
      additionalProperties: false
    Text: {type: string}
    Nothing: {type: array, maxItems: 0}
    Anything: {description: 'Not looked at'}
    Settings: {type: object, additionalProperties: {type: string}}
    Details:
      description: 'What stands beside a number: its rate in a second, and samples over time where they are asked for'
      type: object
      required: [rate]
      properties:
        rate: {type: number}
        samples: {type: array, items: {$ref: '#/components/schemas/Sample'}}
        avg: {type: number}
        avg_rate: {type: number}
      additionalProperties: false
    Sample:
      type: object
      required: [sample, timestamp]
      properties:
        sample: {type: integer}
        timestamp: {type: integer}
      additionalProperties: false
    Name:
      type: object
      required: [name]
      properties:
        name: {type: string}
      additionalProperties: false
    Login:
      type: object
      required: [username, password]
      properties:
        username: {type: string}
        password: {type: string}
      additionalProperties: false
    Hash:
      type: object
      required: [ok]
      properties:
        ok: {type: string}
      additionalProperties: false
    AuthMethods:
      type: object
      required: [oauth_enabled]
      properties:
        oauth_enabled: {type: boolean}
      additionalProperties: false
    Authenticated:
      type: object
      required: [authenticated]
      properties:
        authenticated: {type: boolean}
      additionalProperties: false
    WhoAmI:
      type: object
      required: [name, tags, is_internal_user]
      properties:
        name: {type: string}
        tags: {type: array, items: {type: string}}
        is_internal_user: {type: boolean}
      additionalProperties: false
    Attempts:
      type: object
      required: [protocol, auth_attempts, auth_attempts_succeeded, auth_attempts_failed]
      properties:
        protocol: {type: string}
        auth_attempts: {type: integer}
        auth_attempts_succeeded: {type: integer}
        auth_attempts_failed: {type: integer}
        remote_address: {type: string}
        username: {type: string}
      additionalProperties: false
    MessageStats:
      description: 'What has happened to messages since it is counted'
      type: object
      properties:
        publish: {type: integer}
        publish_details: {$ref: '#/components/schemas/Details'}
        confirm: {type: integer}
        confirm_details: {$ref: '#/components/schemas/Details'}
        deliver: {type: integer}
        deliver_details: {$ref: '#/components/schemas/Details'}
        deliver_no_ack: {type: integer}
        deliver_no_ack_details: {$ref: '#/components/schemas/Details'}
        get: {type: integer}
        get_details: {$ref: '#/components/schemas/Details'}
        get_no_ack: {type: integer}
        get_no_ack_details: {$ref: '#/components/schemas/Details'}
        get_empty: {type: integer}
        get_empty_details: {$ref: '#/components/schemas/Details'}
        deliver_get: {type: integer}
        deliver_get_details: {$ref: '#/components/schemas/Details'}
        redeliver: {type: integer}
        redeliver_details: {$ref: '#/components/schemas/Details'}
        ack: {type: integer}
        ack_details: {$ref: '#/components/schemas/Details'}
        drop_unroutable: {type: integer}
        drop_unroutable_details: {$ref: '#/components/schemas/Details'}
        return_unroutable: {type: integer}
        return_unroutable_details: {$ref: '#/components/schemas/Details'}
        publish_in: {type: integer}
        publish_in_details: {$ref: '#/components/schemas/Details'}
        publish_out: {type: integer}
        publish_out_details: {$ref: '#/components/schemas/Details'}
        disk_reads: {type: integer}
        disk_reads_details: {$ref: '#/components/schemas/Details'}
        disk_writes: {type: integer}
        disk_writes_details: {$ref: '#/components/schemas/Details'}
      additionalProperties: false
    ChurnRates:
      description: 'What has come and gone'
      type: object
      properties:
        connection_created: {type: integer}
        connection_created_details: {$ref: '#/components/schemas/Details'}
        connection_closed: {type: integer}
        connection_closed_details: {$ref: '#/components/schemas/Details'}
        channel_created: {type: integer}
        channel_created_details: {$ref: '#/components/schemas/Details'}
        channel_closed: {type: integer}
        channel_closed_details: {$ref: '#/components/schemas/Details'}
        queue_declared: {type: integer}
        queue_declared_details: {$ref: '#/components/schemas/Details'}
        queue_created: {type: integer}
        queue_created_details: {$ref: '#/components/schemas/Details'}
        queue_deleted: {type: integer}
        queue_deleted_details: {$ref: '#/components/schemas/Details'}
      additionalProperties: false
    QueueTotals:
      type: object
      properties:
        messages: {type: integer}
        messages_details: {$ref: '#/components/schemas/Details'}
        messages_ready: {type: integer}
        messages_ready_details: {$ref: '#/components/schemas/Details'}
        messages_unacknowledged: {type: integer}
        messages_unacknowledged_details: {$ref: '#/components/schemas/Details'}
        messages_parked: {type: integer}
        messages_delayed: {type: integer}
        messages_in_streams: {type: integer, description: not part of messages}
        stream_size_bytes: {type: integer}
      additionalProperties: false
    ObjectTotals:
      type: object
      required: [connections, channels, exchanges, queues, consumers]
      properties:
        connections: {type: integer}
        channels: {type: integer}
        exchanges: {type: integer}
        queues: {type: integer}
        consumers: {type: integer}
        streams: {type: integer, description: part of queues}
      additionalProperties: false
    ExchangeType:
      type: object
      required: [name, description, enabled]
      properties:
        name: {type: string}
        description: {type: string}
        enabled: {type: boolean}
      additionalProperties: false
    Listener:
      type: object
      required: [node, protocol, ip_address, port]
      properties:
        node: {type: string}
        protocol: {type: string}
        ip_address: {type: string}
        port: {type: integer}
        socket_opts: {type: object}
      additionalProperties: false
    Context:
      type: object
      required: [node, description, path, ip, port, ssl]
      properties:
        node: {type: string}
        description: {type: string}
        path: {type: string}
        ip: {type: string}
        port: {type: integer}
        ssl: {type: boolean}
        ssl_opts: {type: array}
      additionalProperties: false
    Imported:
      type: object
      required: [left_out, warnings]
      properties:
        warnings: {type: array, items: {type: string}, description: 'about objects that were imported but have no effect'}
        left_out:
          type: array
          items:
            type: object
            required: [kind, reason]
            properties:
              kind: {type: string}
              vhost: {type: string}
              name: {type: string}
              reason: {type: string}
            additionalProperties: false
      additionalProperties: false
    Overview:
      type: object
      required: [management_version, rates_mode, sample_retention_policies, product_name, product_version, rabbitmq_version, warren_version, go_version, erlang_version, cluster_name, cluster_tags, node_tags, node, default_queue_type, exchange_types, disable_stats, is_op_policy_updating_enabled, enable_queue_totals, statistics_db_event_queue, object_totals]
      properties:
        management_version: {type: string}
        rates_mode: {type: string}
        sample_retention_policies: {type: object}
        product_name: {type: string}
        product_version: {type: string}
        rabbitmq_version: {type: string}
        warren_version: {type: string}
        go_version: {type: string}
        erlang_version: {type: string}
        erlang_full_version: {type: string}
        cluster_name: {type: string}
        cluster_tags: {type: object}
        node_tags: {type: object}
        node: {type: string}
        default_queue_type: {type: string}
        exchange_types: {type: array, items: {$ref: '#/components/schemas/ExchangeType'}}
        disable_stats: {type: boolean}
        is_op_policy_updating_enabled: {type: boolean}
        enable_queue_totals: {type: boolean}
        statistics_db_event_queue: {type: integer}
        object_totals: {$ref: '#/components/schemas/ObjectTotals'}
        queue_totals: {$ref: '#/components/schemas/QueueTotals'}
        message_stats: {$ref: '#/components/schemas/MessageStats'}
        churn_rates: {$ref: '#/components/schemas/ChurnRates'}
        listeners: {type: array, items: {$ref: '#/components/schemas/Listener'}}
        contexts: {type: array, items: {$ref: '#/components/schemas/Context'}}
      additionalProperties: false
    Node:
      description: 'A node. What only it knows is missing while it does not answer'
      type: object
      required: [id, name, running, type, cluster_address, amqp_address, http_address, version, raft_voter, raft_leader, partitions, cluster_links, log_files, config_files, enabled_plugins, being_drained, run_queue, net_ticktime, rates_mode, mem_alarm, disk_free_alarm]
      properties:
        id: {type: string}
        name: {type: string}
        running: {type: boolean}
        type: {type: string}
        cluster_address: {type: string}
        amqp_address: {type: string}
        http_address: {type: string}
        version: {type: string}
        raft_voter: {type: boolean}
        raft_leader: {type: boolean}
        partitions: {type: array, items: {type: string}}
        cluster_links: {type: array}
        log_files: {type: array, items: {type: string}}
        config_files: {type: array, items: {type: string}}
        enabled_plugins: {type: array, items: {type: string}}
        ra_open_file_metrics: {}
        io_read_avg_time: {type: integer}
        io_read_avg_time_details: {type: object}
        io_read_bytes: {type: integer}
        io_read_bytes_details: {type: object}
        io_read_count: {type: integer}
        io_read_count_details: {type: object}
        io_reopen_count: {type: integer}
        io_reopen_count_details: {type: object}
        io_seek_avg_time: {type: integer}
        io_seek_avg_time_details: {type: object}
        io_seek_count: {type: integer}
        io_seek_count_details: {type: object}
        io_sync_avg_time: {type: integer}
        io_sync_avg_time_details: {type: object}
        io_sync_count: {type: integer}
        io_sync_count_details: {type: object}
        io_write_avg_time: {type: integer}
        io_write_avg_time_details: {type: object}
        io_write_bytes: {type: integer}
        io_write_bytes_details: {type: object}
        io_write_count: {type: integer}
        io_write_count_details: {type: object}
        mnesia_disk_tx_count: {type: integer}
        mnesia_disk_tx_count_details: {type: object}
        mnesia_ram_tx_count: {type: integer}
        mnesia_ram_tx_count_details: {type: object}
        msg_store_read_count: {type: integer}
        msg_store_read_count_details: {type: object}
        msg_store_write_count: {type: integer}
        msg_store_write_count_details: {type: object}
        queue_index_read_count: {type: integer}
        queue_index_read_count_details: {type: object}
        queue_index_write_count: {type: integer}
        queue_index_write_count_details: {type: object}
        gc_num: {type: integer}
        gc_bytes_reclaimed: {type: integer}
        context_switches: {type: integer}
        memory: {type: object}
        being_drained: {type: boolean}
        run_queue: {type: integer}
        net_ticktime: {type: integer}
        rates_mode: {type: string}
        mem_alarm: {type: boolean}
        disk_free_alarm: {type: boolean}
        mem_used: {type: integer}
        mem_limit: {type: integer}
        disk_free: {type: integer}
        disk_free_limit: {type: integer}
        uptime: {type: integer}
        os_pid: {type: string}
        processors: {type: integer}
        proc_used: {type: integer}
        proc_total: {type: integer}
        fd_used: {type: integer}
        fd_total: {type: integer}
        sockets_used: {type: integer}
        sockets_total: {type: integer}
        channels: {type: integer}
        raft_state: {type: string}
        raft_term: {type: integer}
        raft_commit_index: {type: integer}
        raft_applied_index: {type: integer}
        raft_last_index: {type: integer}
        raft_snapshot_index: {type: integer}
        mem_calculation_strategy: {type: string}
        auth_mechanisms: {type: array, items: {type: object}}
        exchange_types: {type: array, items: {$ref: '#/components/schemas/ExchangeType'}}
        applications: {type: array, items: {type: object}}
        contexts: {type: array, items: {$ref: '#/components/schemas/Context'}}
        db_dir: {type: string}
        mem_used_details: {$ref: '#/components/schemas/Details'}
        fd_used_details: {$ref: '#/components/schemas/Details'}
        sockets_used_details: {$ref: '#/components/schemas/Details'}
        proc_used_details: {$ref: '#/components/schemas/Details'}
        disk_free_details: {$ref: '#/components/schemas/Details'}
      additionalProperties: false
    NodeMemory: {type: object, required: [memory], properties: {memory: {oneOf: [{type: object}, {const: not_available}]}}, additionalProperties: false}
    Member:
      type: object
      required: [id, name, cluster_address, amqp_address, http_address, version, raft_voter, raft_leader, running, being_drained]
      properties:
        being_drained: {type: boolean}
        id: {type: string}
        name: {type: string}
        cluster_address: {type: string}
        amqp_address: {type: string}
        http_address: {type: string}
        version: {type: string}
        raft_voter: {type: boolean}
        raft_leader: {type: boolean}
        running: {type: boolean}
        problem: {type: string, description: 'why the node that answers and this member do not reach each other, and what to do'}
      additionalProperties: false
    Alarm:
      type: object
      required: [node, resource]
      properties:
        node: {type: string}
        resource: {type: string}
        vhost: {type: string, description: 'holds most of the resource; not in health checks'}
        queue: {type: string, description: 'holds most within that vhost'}
      additionalProperties: false
    ClusterEvent:
      description: 'Something that happened to a node of the cluster'
      type: object
      required: [timestamp, kind, severity, text, node, node_id, seen_by]
      properties:
        timestamp: {type: integer, description: 'Milliseconds since the Unix epoch, on the clock of the first observer'}
        kind: {type: string, enum: [leader, no_leader, leader_back, node_lost, node_returned, node_joined, node_removed, node_started, node_stopping, node_stopped, node_paused, node_drained, node_revived, alarm_raised, alarm_cleared]}
        severity: {type: string, enum: [info, warning]}
        text: {type: string, description: 'The event in one line, for people'}
        node: {type: string}
        node_id: {type: string}
        seen_by: {type: array, items: {type: string}, description: 'The nodes that reported the event'}
        term: {type: integer}
        previous_leader: {type: string}
        duration_ms: {type: integer, description: 'How long there was no leader, or the node was away or paused'}
        detail: {type: string, description: 'The reason, the version, or the resource of an alarm'}
    Cluster:
      description: 'The Raft group as this node sees it'
      type: object
      required: [name, cluster_id, node, id, leader, raft_state, raft_term, raft_commit_index, raft_applied_index, raft_last_index, raft_snapshot_index, members, alarms, serving, being_drained]
      properties:
        name: {type: string}
        cluster_id: {type: string}
        node: {type: string}
        id: {type: string}
        leader: {type: string}
        has_leader: {type: boolean, description: 'This node leads a majority, or hears from a leader'}
        raft_state: {type: string}
        raft_term: {type: integer}
        raft_commit_index: {type: integer}
        raft_applied_index: {type: integer}
        raft_last_index: {type: integer}
        raft_snapshot_index: {type: integer}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        alarms: {type: array, items: {$ref: '#/components/schemas/Alarm'}}
        serving: {type: boolean}
        waiting: {type: string}
        diverged: {type: array, items: {type: string}, description: 'the other members that have diverged, or whose history differs from that of this node'}
        clock: {$ref: '#/components/schemas/Clock'}
        warnings: {type: array, items: {type: string}, description: 'what to correct though the node may serve clients'}
        being_drained: {type: boolean}
      additionalProperties: false
    Clock:
      type: object
      required: [node_skew_ms, cluster_skew_ms, offset_ms]
      properties:
        node_skew_ms: {type: integer, description: "how far this node's clock is ahead of the majority's"}
        cluster_skew_ms: {type: integer, description: "how far the cluster's time is ahead of the majority's clocks"}
        offset_ms: {type: integer, description: the recorded difference that cluster_skew_ms does not count}
        warnings: {type: array, items: {type: string}}
      additionalProperties: false
    TimeReset:
      type: object
      required: [changed, skew_ms, offset_ms]
      properties:
        changed: {type: boolean, description: false if the time agreed with the clocks already}
        skew_ms: {type: integer, description: "how far the cluster's time was ahead of the clocks"}
        offset_ms: {type: integer, description: the offset from now on}
      additionalProperties: false
    DrainRequest: {type: object, properties: {force: {type: boolean, description: also when the others would be no quorum}}}
    Drained: {type: object, required: [connections_closed], properties: {connections_closed: {type: integer}}, additionalProperties: false}
    Reloaded:
      description: 'Keys of settings that have changed'
      type: object
      required: [applied, need_restart]
      properties:
        applied: {type: array, items: {type: string}}
        need_restart: {type: array, items: {type: string}}
      additionalProperties: false
    LeaderRequest: {type: object, properties: {node: {type: string}}}
    ClusterState:
      type: object
      required: [node, index, history_hash, state_hash]
      properties:
        node: {type: string}
        index: {type: integer}
        history_hash: {type: string}
        state_hash: {type: string}
      additionalProperties: false
    ConnectionDetails:
      type: object
      required: [name, peer_host, peer_port]
      properties:
        name: {type: string}
        user_provided_name: {type: string, description: 'connection_name of the client'}
        peer_host: {type: string}
        peer_port: {type: integer}
      additionalProperties: false
    Connection:
      type: object
      required: [name, user, vhost, state, node, type, protocol, auth_mechanism, ssl, peer_host, peer_port, host, port, channels, channel_max, frame_max, timeout, client_properties, send_pend, connected_at, recv_oct, recv_cnt, send_oct, send_cnt]
      properties:
        name: {type: string}
        mqtt:
          description: 'Only for MQTT clients'
          type: object
          properties:
            clean_start: {type: boolean}
            receive_maximum: {type: integer, description: 'most unacknowledged messages to the client'}
            inflight_in: {type: integer, description: 'messages of the client that are not committed yet'}
            messages_published: {type: integer}
          additionalProperties: false
        user: {type: string}
        user_who_performed_action: {type: string}
        vhost: {type: string}
        state: {type: string}
        node: {type: string}
        type: {type: string}
        protocol: {type: string}
        auth_mechanism: {type: string}
        ssl: {type: boolean}
        ssl_protocol: {type: [string, 'null']}
        ssl_key_exchange: {type: [string, 'null']}
        ssl_cipher: {type: [string, 'null']}
        ssl_hash: {type: [string, 'null']}
        peer_cert_subject: {type: [string, 'null']}
        peer_cert_issuer: {type: [string, 'null']}
        peer_cert_validity: {type: [string, 'null']}
        peer_host: {type: string}
        peer_port: {type: integer}
        host: {type: string}
        port: {type: integer}
        channels: {type: integer}
        channel_max: {type: integer}
        frame_max: {type: integer}
        timeout: {type: integer}
        client_properties: {type: object}
        user_provided_name: {type: string}
        send_pend: {type: integer}
        messages_dropped_by_reason:
          type: object
          description: Dropped messages for or from an MQTT client. The reasons are too_large, invalid_topic, not_permitted and qos2_redelivery.
          additionalProperties: {type: integer}
        connected_at: {type: integer}
        recv_oct: {type: integer}
        recv_oct_details: {$ref: '#/components/schemas/Details'}
        recv_cnt: {type: integer}
        recv_cnt_details: {$ref: '#/components/schemas/Details'}
        send_oct: {type: integer}
        send_oct_details: {$ref: '#/components/schemas/Details'}
        send_cnt: {type: integer}
        send_cnt_details: {$ref: '#/components/schemas/Details'}
      additionalProperties: false
    Channel:
      type: object
      required: [number, name, user, vhost, node, state, connection_details, prefetch_count, global_prefetch_count, messages_unacknowledged, messages_unconfirmed, messages_uncommitted, acks_uncommitted, consumer_count, confirm, transactional]
      properties:
        number: {type: integer}
        name: {type: string}
        user: {type: string}
        user_who_performed_action: {type: string}
        vhost: {type: string}
        node: {type: string}
        state: {type: string}
        connection_details: {$ref: '#/components/schemas/ConnectionDetails'}
        prefetch_count: {type: integer}
        global_prefetch_count: {type: integer}
        messages_unacknowledged: {type: integer}
        messages_unconfirmed: {type: integer}
        messages_uncommitted: {type: integer}
        acks_uncommitted: {type: integer}
        consumer_count: {type: integer}
        confirm: {type: boolean}
        transactional: {type: boolean}
        message_stats: {$ref: '#/components/schemas/MessageStats'}
        consumer_details: {type: array, items: {$ref: '#/components/schemas/Consumer'}}
        idle_since: {type: string}
      additionalProperties: false
    ChannelDetails:
      type: object
      required: [number]
      properties:
        name: {type: string}
        node: {type: string}
        number: {type: integer}
        user: {type: string}
        connection_name: {type: string}
        user_provided_name: {type: string, description: 'connection_name of the client'}
        peer_host: {type: string}
        peer_port: {type: integer}
      additionalProperties: false
    Consumer:
      type: object
      required: [consumer_tag, queue, channel_details, ack_required, exclusive, prefetch_count, active, activity_status, arguments, consumer_timeout]
      properties:
        consumer_tag: {type: string}
        queue: {type: object}
        channel_details: {$ref: '#/components/schemas/ChannelDetails'}
        ack_required: {type: boolean}
        exclusive: {type: boolean}
        prefetch_count: {type: integer}
        active: {type: boolean}
        activity_status: {type: string}
        arguments: {type: object}
        consumer_timeout: {type: integer, description: 'milliseconds for which it may keep a delivery; 0: for ever'}
        messages_delivered: {type: integer, description: since it was started}
        messages_unacknowledged: {type: integer}
        next_offset: {type: integer, description: 'of a stream: the next message to deliver. Missing, like the lag, if the node of the consumer does not answer'}
        offset_lag: {type: integer, description: 'of a stream: messages from next_offset to the end'}
        lag_seconds: {type: number, description: 'of a stream: age of the message at next_offset; 0 at the end'}
      additionalProperties: false
    Exchange:
      type: object
      required: [name, vhost, type, durable, auto_delete, internal, arguments]
      properties:
        name: {type: string}
        vhost: {type: string}
        type: {type: string}
        durable: {type: boolean}
        auto_delete: {type: boolean}
        internal: {type: boolean}
        arguments: {type: object}
        policy: {type: [string, 'null']}
        operator_policy: {type: [string, 'null']}
        effective_policy_definition: {type: object}
        message_stats: {$ref: '#/components/schemas/MessageStats'}
        messages_delayed: {type: integer}
        messages_recent: {type: integer}
        cache_info: {type: object}
        samples_since: {type: integer, description: 'with samples: milliseconds since 1970 from when on they are kept'}
        user_who_performed_action: {type: string}
      additionalProperties: false
    ExchangeDeclaration:
      type: object
      properties:
        type: {type: string}
        durable: {type: [boolean, string], enum: [true, false, 'true', 'false']}
        auto_delete: {type: [boolean, string], enum: [true, false, 'true', 'false']}
        internal: {type: [boolean, string], enum: [true, false, 'true', 'false']}
        arguments: {type: object}
    QueueDeclaration:
      type: object
      properties:
        durable: {type: [boolean, string], enum: [true, false, 'true', 'false']}
        auto_delete: {type: [boolean, string], enum: [true, false, 'true', 'false']}
        arguments: {type: object}
    Queue:
      description: A queue. Every node has it, and the leader of the cluster leads it
      type: object
      required: [name, vhost, type, state, node, leader, members, online, durable, auto_delete, exclusive, arguments]
      properties:
        name: {type: string}
        vhost: {type: string}
        type: {type: string}
        state: {type: string}
        node: {type: string}
        leader: {type: string}
        members: {type: array, items: {type: string}}
        online: {type: array, items: {type: string}}
        durable: {type: boolean}
        auto_delete: {type: boolean}
        exclusive: {type: boolean}
        arguments: {type: object}
        policy: {type: [string, 'null']}
        operator_policy: {type: [string, 'null']}
        effective_policy_definition: {type: object}
        consumers: {type: integer}
        consumer_capacity: {type: number}
        consumer_utilisation: {type: number}
        consumer_details: {type: array, items: {$ref: '#/components/schemas/Consumer'}}
        single_active_consumer_tag: {type: [string, 'null']}
        exclusive_consumer_tag: {type: [string, 'null']}
        owner_pid_details: {oneOf: [{$ref: '#/components/schemas/ConnectionDetails'}, {type: 'null'}]}
        idle_since: {type: string}
        memory: {type: integer}
        head_message_timestamp: {type: [integer, 'null']}
        oldest_ready_age_seconds: {type: [integer, 'null'], description: Time since the oldest ready message entered the queue}
        message_stats: {$ref: '#/components/schemas/MessageStats'}
        messages: {type: integer}
        messages_ready: {type: integer}
        messages_unacknowledged: {type: integer}
        messages_parked: {type: integer}
        messages_delayed: {type: integer}
        messages_dropped: {type: integer, description: Messages that expired or exceeded a limit and were not dead-lettered.}
        messages_dropped_by_reason:
          type: object
          description: The reasons are offline_qos0, offline_limit, slow_client, expired and maxlen.
          additionalProperties: {type: integer}
        messages_persistent: {type: integer}
        messages_ram: {type: integer}
        message_bytes: {type: integer}
        message_bytes_ready: {type: integer}
        message_bytes_unacknowledged: {type: integer}
        message_bytes_parked: {type: integer}
        message_bytes_delayed: {type: integer}
        message_bytes_persistent: {type: integer}
        message_bytes_ram: {type: integer}
        messages_details: {$ref: '#/components/schemas/Details'}
        messages_ready_details: {$ref: '#/components/schemas/Details'}
        messages_unacknowledged_details: {$ref: '#/components/schemas/Details'}
        delivery_limit: {oneOf: [{type: integer}, {const: unlimited}]}
        cache_info: {type: object}
        samples_since: {type: integer, description: 'with samples: milliseconds since 1970 from when on they are kept'}
        stream: {$ref: '#/components/schemas/Stream'}
      additionalProperties: false
    Stream:
      description: What only streams have. Offsets and times of messages are null while the stream is empty
      type: object
      properties:
        first_offset: {type: [integer, 'null']}
        last_offset: {type: [integer, 'null']}
        next_offset: {type: integer, description: of the next message to be published}
        first_timestamp: {type: [integer, 'null'], description: 'when the oldest message was appended, in milliseconds since 1970'}
        last_timestamp: {type: [integer, 'null'], description: when the newest message was appended}
        stored_offsets: {type: integer}
        size_bytes: {type: integer, description: 'of whole messages, as max_bytes counts them'}
        max_bytes: {type: [integer, 'null'], description: 'retention; null: no limit'}
        max_bytes_source: {enum: [argument, policy, operator_policy, null]}
        max_age_seconds: {type: [integer, 'null'], description: 'retention; null: no limit'}
        max_age_source: {enum: [argument, policy, operator_policy, null]}
        max_offset_lag: {type: [integer, 'null'], description: 'of the slowest consumer on the nodes that answer; null: there is none'}
        max_lag_seconds: {type: [number, 'null']}
      additionalProperties: false
    Binding:
      type: object
      required: [source, vhost, destination, destination_type, routing_key, arguments, properties_key]
      properties:
        source: {type: string}
        vhost: {type: string}
        destination: {type: string}
        destination_type: {enum: [queue, exchange]}
        routing_key: {type: string}
        arguments: {type: object}
        properties_key: {type: string}
      additionalProperties: false
    BindRequest:
      type: object
      properties:
        routing_key: {type: string}
        arguments: {type: object}
    Publish:
      type: object
      required: [routing_key, payload]
      properties:
        properties: {type: object}
        routing_key: {type: string}
        payload: {type: string}
        payload_encoding: {enum: [string, base64]}
    Published:
      type: object
      required: [routed]
      properties:
        routed: {type: boolean}
      additionalProperties: false
    RouteQuestion:
      type: object
      properties:
        routing_key: {type: string}
        properties: {type: object}
    Way:
      type: object
      required: [queues, hops, truncated]
      properties:
        queues: {type: array, items: {$ref: '#/components/schemas/RoutedQueue'}}
        hops: {type: array, items: {$ref: '#/components/schemas/Hop'}}
        truncated: {type: boolean}
      additionalProperties: false
    RoutedQueue:
      type: object
      required: [name, certain]
      properties:
        name: {type: string}
        certain: {type: boolean}
      additionalProperties: false
    Hop:
      description: 'A step of a message: taken by a binding, as the default exchange knows a queue of that name, to an alternate exchange, or by chance'
      type: object
      required: [source, vhost, destination, destination_type, routing_key, arguments, why]
      properties:
        source: {type: string}
        vhost: {type: string}
        destination: {type: string}
        destination_type: {type: string}
        routing_key: {type: string}
        arguments: {type: object}
        why: {type: string}
      additionalProperties: false
    Get:
      type: object
      required: [count, encoding]
      properties:
        count: {type: [integer, string], pattern: '^[+-]?[0-9]+$'}
        ackmode: {enum: [ack_requeue_true, ack_requeue_false, reject_requeue_true, reject_requeue_false]}
        encoding: {enum: [auto, base64]}
        truncate: {type: [integer, string], pattern: '^[+-]?[0-9]+$'}
        requeue: {type: [boolean, string], enum: [true, false, 'true', 'false']}
    Message:
      type: object
      required: [payload_bytes, redelivered, exchange, routing_key, properties, payload, payload_encoding, message_count]
      properties:
        payload_bytes: {type: integer}
        redelivered: {type: boolean}
        exchange: {type: string}
        routing_key: {type: string}
        properties: {type: object}
        payload: {type: string}
        payload_encoding: {type: string}
        message_count: {type: integer}
      additionalProperties: false
    Messages: {type: array, items: {$ref: '#/components/schemas/Message'}}
    BrowsedMessage:
      type: object
      required: [payload_bytes, redelivered, exchange, routing_key, properties, payload, payload_encoding, state, sequence, delivery_count, acquired_count, expires_at]
      properties:
        id: {type: string, description: 'never identifies another message; a moved message gets a new one. Absent in streams'}
        payload_bytes: {type: integer}
        redelivered: {type: boolean}
        exchange: {type: string}
        routing_key: {type: string}
        properties: {type: object}
        payload: {type: string}
        payload_encoding: {type: string}
        state: {enum: [ready, unacknowledged, parked, delayed]}
        sequence: {type: string}
        delivery_count: {type: integer}
        acquired_count: {type: integer}
        expires_at: {type: [string, 'null']}
        offset: {type: integer, description: in a stream}
        appended_at: {type: string, description: when a stream received it}
      additionalProperties: false
    Browsed:
      description: 'The work of one request is bounded, so messages may be empty although more match. next: where to continue, null at the end'
      type: object
      required: [messages, next, scanned, remaining]
      properties:
        scanned: {type: integer, description: 'messages in any state that this request has passed'}
        remaining: {type: integer, description: 'messages in any state from next on'}
        messages: {type: array, items: {$ref: '#/components/schemas/BrowsedMessage'}}
        next: {type: [string, 'null']}
      additionalProperties: false
    Move:
      type: object
      required: [to]
      properties:
        to: {$ref: '#/components/schemas/MoveTarget'}
        state: {enum: [ready, parked]}
        filter: {$ref: '#/components/schemas/MoveFilter'}
        count: {type: [integer, 'null']}
        from: {type: string}
    MoveTarget:
      type: object
      properties:
        queue: {type: string}
        exchange: {type: string}
        routing_key: {type: string}
        redrive: {enum: [first, last]}
      additionalProperties: false
    MoveFilter:
      type: object
      properties:
        message_id: {type: string}
        correlation_id: {type: string}
        text: {type: string}
        exchange: {type: string}
        routing_key: {type: string}
        headers: {type: object}
      additionalProperties: false
    Moved:
      type: object
      required: [moved, kept, full, done, next]
      properties:
        moved: {type: integer}
        kept: {type: integer}
        full: {type: boolean}
        done: {type: boolean}
        next: {type: [string, 'null']}
      additionalProperties: false
    StoredOffset:
      type: object
      required: [name, offset, stored_at, offset_lag, lag_seconds, missed]
      properties:
        name: {type: string}
        offset: {type: integer, description: Of the last processed message; -1 is before the first}
        stored_at: {type: integer, description: Milliseconds since the Unix epoch}
        offset_lag: {type: integer, description: Retained messages after the offset}
        lag_seconds: {type: number, description: Age of the first of them}
        missed: {type: integer, description: Messages after the offset that retention has removed}
    OffsetReset:
      type: object
      required: [offset]
      properties:
        offset: {type: [integer, string], description: 'The last processed offset, first or next'}
    Delayed:
      type: object
      required: [id, vhost, exchange, routing_key, delay, due, due_at, bytes]
      properties:
        id: {type: string}
        vhost: {type: string}
        exchange: {type: string}
        routing_key: {type: string}
        delay: {type: integer}
        due: {type: integer}
        due_at: {type: string}
        bytes: {type: integer}
      additionalProperties: false
    MQTTSummary:
      type: object
      properties:
        sessions_connected: {type: integer}
        sessions_absent: {type: integer}
        subscriptions: {type: integer, description: 'a shared subscription counts once'}
        retained_messages: {type: integer}
        retained_bytes: {type: integer}
      additionalProperties: false
    MQTTSession:
      description: 'Times are milliseconds since the Unix epoch'
      type: object
      required: [client_id, vhost, state]
      properties:
        client_id: {type: string}
        vhost: {type: string}
        state: {type: string, enum: [connected, absent]}
        subscriptions: {type: integer}
        has_will: {type: boolean}
        messages_queued: {type: integer, description: 'not sent yet; without those of shared subscriptions'}
        bytes_queued: {type: integer}
        messages_dropped: {type: integer, description: 'by the queues of the client; its connection has further counts'}
        messages_dropped_by_reason: {type: object, additionalProperties: {type: integer}}
        inflight_out: {type: integer, description: 'sent to the client, not acknowledged yet'}
        awaiting_release: {type: integer, description: 'QoS 2 messages of the client without PUBREL'}
        expiry_interval: {type: [integer, 'null'], description: 'seconds that the session outlives its connection; null: no limit'}
        disconnected_at: {type: [integer, 'null']}
        expires_at: {type: [integer, 'null']}
        connection: {type: [object, 'null'], description: 'null if the client is absent, or the user may not see its connection. Lists have a part of Connection'}
        will:
          description: 'Not in lists'
          type: [object, 'null']
          properties:
            delay: {type: integer, description: seconds}
            due_at: {type: [integer, 'null']}
            retain: {type: boolean}
            message: {description: 'null if the user may not read its topic', oneOf: [{type: 'null'}, {$ref: '#/components/schemas/MQTTMessage'}]}
          additionalProperties: false
      additionalProperties: false
    MQTTSubscription:
      type: object
      properties:
        filter: {type: string}
        group: {type: string, description: 'of a shared subscription; else empty'}
        qos: {type: integer}
        no_local: {type: boolean}
        retain_as_published: {type: boolean}
        retain_handling: {type: integer}
        identifier: {type: integer, description: '0: none'}
        queue: {type: string}
        queue_messages_ready: {type: integer, description: 'of all subscriptions that use the queue'}
      additionalProperties: false
    MQTTMessage:
      type: object
      required: [topic, qos, payload, payload_encoding, payload_bytes, properties]
      properties:
        topic: {type: string}
        qos: {type: integer}
        payload: {type: string}
        payload_encoding: {type: string, enum: [string, base64]}
        payload_bytes: {type: integer}
        properties: {type: object, description: 'payload_format, message_expiry_interval, content_type, response_topic, correlation_data, user_properties'}
        expires_at: {type: [integer, 'null'], description: 'milliseconds since the Unix epoch'}
      additionalProperties: false
    RetainedPage:
      type: object
      required: [messages, next]
      properties:
        messages: {type: array, items: {$ref: '#/components/schemas/MQTTMessage'}}
        next: {type: [string, 'null'], description: 'after of the next page; null: this is the last'}
      additionalProperties: false
    RetainedCount:
      type: object
      required: [count, bytes]
      properties:
        count: {type: integer}
        bytes: {type: integer}
      additionalProperties: false
    RetainedDeleted:
      type: object
      required: [deleted, kept, next]
      properties:
        deleted: {type: integer}
        kept: {type: integer, description: 'the user may not write their topics'}
        next: {type: [string, 'null'], description: 'repeat the request with this as after; null: done'}
      additionalProperties: false
    Action:
      type: object
      properties:
        action: {type: string}
    OnNode:
      type: object
      properties:
        node: {type: string}
    Replicas:
      type: array
      items:
        type: object
        required: [Node Name, Raft State, Membership]
        properties: {Node Name: {type: string}, Raft State: {type: string}, Membership: {type: string}, Last Log Index: {type: integer}, Last Written: {type: integer}, Last Applied: {type: integer}, Commit Index: {type: integer}, Snapshot Index: {type: integer}, Term: {type: integer}, Machine Version: {type: integer}}
        additionalProperties: false
    VHost:
      type: object
      required: [name, description, tags, default_queue_type, tracing, cluster_state, protected_from_deletion, metadata]
      properties:
        name: {type: string}
        description: {type: string}
        tags: {type: array, items: {type: string}}
        default_queue_type: {type: string}
        default_queue_type_inherited: {type: boolean, description: 'The vhost has no type of its own and follows the default of the cluster'}
        tracing: {type: boolean}
        cluster_state: {type: object, additionalProperties: {type: string}}
        protected_from_deletion: {type: boolean}
        metadata: {type: object}
        usage:
          description: 'What counts toward the limits of the vhost. The counters are those of this node since its start'
          type: object
          properties:
            topology: {$ref: '#/components/schemas/Gauge'}
            messages: {$ref: '#/components/schemas/Gauge'}
            index: {$ref: '#/components/schemas/Gauge'}
            messages_rejected: {type: integer}
            deduplication_evictions: {type: integer}
          additionalProperties: false
        messages_in_streams: {type: integer, description: not part of messages}
        messages_parked: {type: integer}
        messages_delayed: {type: integer}
        message_stats: {$ref: '#/components/schemas/MessageStats'}
        messages: {type: integer}
        messages_details: {$ref: '#/components/schemas/Details'}
        messages_ready: {type: integer}
        messages_ready_details: {$ref: '#/components/schemas/Details'}
        messages_unacknowledged: {type: integer}
        messages_unacknowledged_details: {$ref: '#/components/schemas/Details'}
      additionalProperties: false
    Gauge:
      type: object
      required: [bytes, limit]
      properties:
        bytes: {type: integer}
        limit: {type: integer, description: 'The lower of the limit and the share of the vhost; -1 is none'}
        share: {type: boolean, description: 'The limit is the share of the memory or disk of the smallest node, and changes with the use of other vhosts'}
      additionalProperties: false
    VHostPut:
      type: object
      properties:
        description: {type: string}
        tags: {type: [array, string], items: {type: string}}
        default_queue_type: {type: string, description: 'classic, quorum or stream; empty: follow the default of the cluster'}
        protected_from_deletion: {type: boolean}
        tracing: {type: [boolean, string], enum: [true, false, 'true', 'false']}
    Limits:
      description: '-1 is none'
      type: object
      properties:
        max-connections: {type: integer}
        max-queues: {type: integer}
        max-message-bytes: {type: integer}
        max-topology-bytes: {type: integer}
        max-channels: {type: integer}
      additionalProperties: false
    VHostLimits:
      type: object
      required: [vhost, value]
      properties:
        vhost: {type: string}
        value: {$ref: '#/components/schemas/Limits'}
      additionalProperties: false
    UserLimits:
      type: object
      required: [user, value]
      properties:
        user: {type: string}
        value: {$ref: '#/components/schemas/Limits'}
      additionalProperties: false
    LimitValue:
      type: object
      required: [value]
      properties:
        value: {}
    User:
      type: object
      required: [name, password_hash, hashing_algorithm, tags, limits]
      properties:
        name: {type: string}
        password_hash: {type: string}
        hashing_algorithm: {type: string}
        tags: {type: array, items: {type: string}}
        limits: {$ref: '#/components/schemas/Limits'}
      additionalProperties: false
    UserPut: {type: object, properties: {password: {type: [string, 'null']}, password_hash: {type: [string, 'null']}, hashing_algorithm: {type: string}, tags: {}, administrator: {}, limits: {type: object}}}
    UserTags:
      type: object
      required: [tags]
      properties:
        tags: {type: [array, string], items: {type: string}}
    Password:
      type: object
      required: [password]
      properties:
        password: {type: string}
    UserNames:
      type: object
      required: [users]
      properties:
        users: {type: array, items: {type: string}}
    Permission:
      type: object
      required: [user, vhost, configure, write, read]
      properties:
        user: {type: string}
        vhost: {type: string}
        configure: {type: string}
        write: {type: string}
        read: {type: string}
      additionalProperties: false
    PermissionPut:
      type: object
      required: [configure, write, read]
      properties:
        configure: {type: string}
        write: {type: string}
        read: {type: string}
    TopicPermission:
      type: object
      required: [user, vhost, exchange, write, read]
      properties:
        user: {type: string}
        vhost: {type: string}
        exchange: {type: string}
        write: {type: string}
        read: {type: string}
      additionalProperties: false
    TopicPermissionPut:
      type: object
      required: [exchange, write, read]
      properties:
        exchange: {type: string}
        write: {type: string}
        read: {type: string}
    Policy:
      type: object
      required: [vhost, name, pattern, apply-to, definition, priority]
      properties:
        vhost: {type: string}
        name: {type: string}
        pattern: {type: string}
        apply-to: {type: string}
        definition: {type: object}
        priority: {type: integer}
      additionalProperties: false
    PolicyPut:
      type: object
      required: [pattern, definition]
      properties:
        pattern: {type: string}
        definition: {type: object}
        priority: {type: [integer, string], pattern: '^[+-]?[0-9]+$'}
        apply-to: {type: string}
    Parameter:
      type: object
      required: [vhost, component, name, value]
      properties:
        vhost: {type: string}
        component: {type: string}
        name: {type: string}
        value: {description: 'URIs have their credentials only for the author and for administrators'}
        author: {type: string, description: 'the user who set it, unless that was an administrator'}
      additionalProperties: false
    Shovel:
      type: object
      required: [name, vhost, type, state, node, timestamp]
      properties:
        name: {type: string}
        vhost: {type: string}
        type: {type: string, enum: [dynamic]}
        state: {type: string, enum: [starting, running, blocked, terminated]}
        reason: {type: string, description: 'why it is terminated'}
        blocked_status: {type: string}
        node: {type: string}
        timestamp: {type: string, description: 'when the state changed, UTC'}
        src_uri: {type: string, description: 'without its password'}
        dest_uri: {type: string, description: 'without its password'}
        src_protocol: {type: string}
        dest_protocol: {type: string}
        src_queue: {type: string}
        src_exchange: {type: string}
        src_exchange_key: {type: string}
        dest_queue: {type: string}
        dest_exchange: {type: string}
        dest_exchange_key: {type: string}
        remaining: {oneOf: [{type: integer}, {type: string, enum: [unlimited]}], description: 'messages until it deletes itself'}
        remaining_unacked: {oneOf: [{type: integer}, {type: string, enum: [unlimited]}]}
        forwarded: {type: integer, description: 'messages since it was started here'}
        dropped: {type: integer, description: 'messages among forwarded that were dropped because their key is below $SYS'}
        pending: {type: integer, description: 'messages without a confirm'}
        src_offset: {type: integer, description: 'stored offset in the source stream: that of the last moved message'}
      additionalProperties: false
    LogLevel:
      type: object
      required: [level]
      properties:
        level: {enum: [debug, info, warning, warn, error]}
    GlobalParameter:
      type: object
      required: [name, value]
      properties:
        name: {type: string}
        value: {}
      additionalProperties: false
    ParameterPut:
      type: object
      required: [value]
      properties:
        value: {}
    Definitions:
      type: object
      properties:
        rabbit_version: {type: string}
        rabbitmq_version: {type: string}
        product_name: {type: string}
        product_version: {type: string}
        rabbitmq_definition_format: {type: string}
        original_cluster_name: {type: string}
        original_vhost_name: {type: string}
        explanation: {type: string}
        vhosts: {type: array, items: {type: object}}
        users: {type: array, items: {type: object}}
        permissions: {type: array, items: {type: object}}
        topic_permissions: {type: array, items: {type: object}}
        parameters: {type: array, items: {type: object}}
        global_parameters: {type: array, items: {type: object}}
        policies: {type: array, items: {type: object}}
        exchanges: {type: array, items: {type: object}}
        queues: {type: array, items: {type: object}}
        bindings: {type: array, items: {type: object}}
    Health:
      type: object
      required: [status]
      properties:
        status: {enum: [ok, failed]}
        reason: {type: string}
    FeatureFlag:
      type: object
      required: [name, desc, doc_url, state, stability, provided_by]
      properties:
        name: {type: string}
        desc: {type: string}
        doc_url: {type: string}
        state: {type: string}
        stability: {type: string}
        provided_by: {type: string}
      additionalProperties: false
    DeprecatedFeature:
      type: object
      required: [name]
      properties:
        name: {type: string}
        deprecation_phase: {type: string}
        provided_by: {type: string}
        desc: {type: string}
        doc_url: {type: string}
      additionalProperties: false
