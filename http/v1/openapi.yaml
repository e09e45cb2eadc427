openapi: 3.1.0
info:
  title: Flotilla REST API
  version: "1"
  description: |
    Any broker serves any request, with the ACLs and quotas of the authenticated user.
    64-bit integers are accepted as numbers or strings. They are returned as numbers, or as
    strings if the query has `int64=string`.
    `/v1/console/openapi.json` describes the additional routes of the web console.
  license: {name: Apache-2.0, identifier: Apache-2.0}
security: [{}, {basic: []}, {bearer: []}, {session: []}, {certificate: []}]

paths:
  /v1/topics/{topic}/records:
    parameters:
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/int64"
    post:
      operationId: produce
      summary: Write records
      parameters:
        - name: compression
          in: query
          schema: {enum: [none, gzip, snappy, lz4, zstd], default: none}
        - name: timeout_ms
          in: query
          description: How long the broker retries.
          schema: {type: integer, minimum: 1000, maximum: 30000, default: 15000}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [records]
              additionalProperties: false
              patternProperties:
                "^(cursor|at_end|warnings)$": {description: "Ignored, so that a Page can be posted."}
              properties:
                records: {type: array, minItems: 1, items: {$ref: "#/components/schemas/NewRecord"}}
            example: {records: [{key: order-1, value: {total: 12}}]}
      responses:
        "200":
          description: Every record is durable.
          content:
            application/json:
              schema:
                type: object
                required: [results]
                properties:
                  results: {$ref: "#/components/schemas/ProduceResults"}
        default: {$ref: "#/components/responses/Error"}
    get:
      operationId: consume
      summary: Read a page of records, or follow the topic
      description: |
        The start is the first of these that is given: `Last-Event-ID`, `cursor`, `group`,
        `timestamp`, `last`, `from`. With `Accept: text/event-stream`, the response is an
        endless stream of `records` events. Each has a Page as its data and the cursor as its id.
      parameters:
        - name: cursor
          in: query
          description: From an earlier page. It includes the partitions and the isolation level.
          schema: {type: string}
        - {name: Last-Event-ID, in: header, schema: {type: string}}
        - name: group
          in: query
          description: Start at this group's committed offsets, where it has any.
          schema: {type: string}
        - name: timestamp
          in: query
          description: Start at this time, in milliseconds since 1970.
          schema: {type: integer, format: int64, minimum: 0}
        - name: last
          in: query
          description: Start this many records before the end of each partition.
          schema: {type: integer, format: int64, minimum: 0}
        - name: from
          in: query
          description: "`earliest`, `latest` or an offset."
          schema: {type: string, pattern: "^(earliest|latest|[0-9]+)$", default: earliest}
        - name: partitions
          in: query
          description: Such as `0,4-7`, or with start offsets `0:15,1:20`. The default is all, including those added later.
          schema: {type: string, pattern: "^[0-9]+(-[0-9]+)?(:[0-9]+)?(,[0-9]+(-[0-9]+)?(:[0-9]+)?)*$"}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 500}}
        - name: wait_ms
          in: query
          description: How long to wait if there are no records.
          schema: {type: integer, minimum: 0, maximum: 30000, default: 0}
        - {name: isolation, in: query, schema: {enum: [read_committed, read_uncommitted], default: read_committed}}
        - name: encoding
          in: query
          description: The preferred encoding. Bytes that it cannot hold exactly use the next in the list.
          schema: {enum: [json, utf8, base64], default: utf8}
        - name: decode
          in: query
          description: |
            Adds `key_schema` or `value_schema` to a record whose key or value has a schema id, and
            `key_decoded` or `value_decoded` unless that has an `error`.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: Records, in offset order within each partition.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Page"}}
            text/event-stream: {}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics/{topic}/latest:
    parameters:
      - $ref: "#/components/parameters/topic"
      - $ref: "#/components/parameters/int64"
    get:
      operationId: readLatest
      summary: Read the current value of one key, or of each key
      description: Each request reads the selected partitions from start to end, and fails if one is unavailable.
      parameters:
        - {name: key, in: query, description: Only this key., schema: {type: string}}
        - {name: key_encoding, in: query, schema: {enum: [utf8, base64], default: utf8}}
        - name: cursor
          in: query
          description: From an earlier page of this route. Repeat the other parameters.
          schema: {type: string}
        - name: partitions
          in: query
          description: Such as `0,4-7`. The default is all.
          schema: {type: string, pattern: "^[0-9]+(-[0-9]+)?(,[0-9]+(-[0-9]+)?)*$"}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}}
        - {name: isolation, in: query, schema: {enum: [read_committed, read_uncommitted], default: read_committed}}
        - {name: encoding, in: query, schema: {enum: [json, utf8, base64], default: utf8}}
        - {name: decode, in: query, schema: {type: boolean, default: false}}
      responses:
        "200":
          description: |
            The last record of each key in each partition, sorted by key, without deleted keys. A `key`
            without a value has a record in its murmur2 partition, whose value, offset and timestamp are null.
          content:
            application/json:
              schema:
                type: object
                required: [records, at_end]
                properties:
                  records: {type: array, items: {$ref: "#/components/schemas/LatestRecord"}}
                  at_end: {type: boolean, description: There are no more keys.}
                  cursor: {type: string, description: Present unless `at_end` is true.}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics/{topic}/encode:
    parameters:
      - $ref: "#/components/parameters/topic"
    post:
      operationId: encode
      summary: Encode JSON with a registered schema
      description: |
        The inverse of `decode=true`. It writes nothing: the response has the fields of a record to
        produce. Status 422 means that the schema is unavailable, or that the JSON does not fit it.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                key_schema: {$ref: "#/components/schemas/SchemaChoice"}
                key_decoded: {description: The key as JSON.}
                value_schema: {$ref: "#/components/schemas/SchemaChoice"}
                value_decoded: {description: The value as JSON.}
            example: {value_schema: {id: 1}, value_decoded: {total: 12}}
      responses:
        "200":
          description: The key and the value that were given, each with its schema id.
          content:
            application/json:
              schema:
                type: object
                properties:
                  key: {type: string}
                  key_encoding: {enum: [base64]}
                  value: {type: string}
                  value_encoding: {enum: [base64]}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics:
    get:
      operationId: listTopics
      summary: List the topics that the user may describe
      responses:
        "200":
          description: Topics, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [topics]
                properties:
                  topics: {type: array, items: {$ref: "#/components/schemas/Topic"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: createTopic
      summary: Create a topic
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {$ref: "#/components/schemas/TopicName"}
                partition_count: {$ref: "#/components/schemas/OptionalInteger"}
                replication_factor: {$ref: "#/components/schemas/OptionalInteger"}
                configs: {type: [object, "null"], additionalProperties: {type: [string, number, boolean, "null"]}}
                validate_only: {type: [boolean, "null"]}
            example: {name: orders, partition_count: 3}
      responses:
        "201":
          description: The topic was created.
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
          links:
            produce: {operationId: produce, parameters: {topic: "$response.body#/name"}}
            consume: {operationId: consume, parameters: {topic: "$response.body#/name"}}
            describeTopic: {operationId: describeTopic, parameters: {topic: "$response.body#/name"}}
            addPartitions: {operationId: addPartitions, parameters: {topic: "$response.body#/name"}}
            describeTopicConfigs: {operationId: describeTopicConfigs, parameters: {topic: "$response.body#/name"}}
            alterTopicConfigs: {operationId: alterTopicConfigs, parameters: {topic: "$response.body#/name"}}
            deleteTopic: {operationId: deleteTopic, parameters: {topic: "$response.body#/name"}}
        "204": {description: "With `validate_only`: the topic could be created."}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics/{topic}:
    parameters: [{$ref: "#/components/parameters/topic"}]
    get:
      operationId: describeTopic
      summary: Describe a topic and its partitions
      parameters: [{$ref: "#/components/parameters/int64"}]
      responses:
        "200":
          description: The topic.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Topic"
                  - required: [partitions]
                    properties:
                      partitions: {type: array, items: {$ref: "#/components/schemas/Partition"}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: addPartitions
      summary: Increase the number of partitions
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [partition_count]
              additionalProperties: false
              properties:
                partition_count: {$ref: "#/components/schemas/Integer"}
                validate_only: {type: [boolean, "null"]}
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteTopic
      summary: Delete a topic and its records
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics/{topic}/clients:
    parameters: [{$ref: "#/components/parameters/topic"}]
    get:
      operationId: listTopicClients
      summary: List the clients that write or read a topic, or were denied
      description: Needs Describe on the topic, and Describe and DescribeConfigs on the cluster.
      responses:
        "200":
          description: Clients, in no particular order.
          content:
            application/json:
              schema:
                type: object
                required: [complete_ms, complete_reason, silent_brokers, topic_idle_ms, clients]
                properties:
                  complete_ms: {type: integer, description: No client of this period is missing. 0 if a broker is silent.}
                  complete_reason: {type: string, description: What happened at the beginning of that period.}
                  silent_brokers: {type: array, items: {type: integer}}
                  topic_idle_ms: {type: integer, description: The topic has been unused for at least this long.}
                  clients:
                    type: array
                    items:
                      type: object
                      required: [role, user, client_id, host, library, bytes, records, bytes_per_second, idle_ms, notes]
                      properties:
                        role: {type: string, enum: [writes, reads, denied, backup, link, console]}
                        user: {type: string}
                        client_id: {type: string, description: As the client reports it.}
                        host: {type: string, description: An asterisk if the row is the sum of several clients.}
                        library: {type: [string, "null"], description: As the client reports it.}
                        bytes: {type: integer}
                        records: {type: integer}
                        bytes_per_second: {type: integer}
                        idle_ms: {type: integer, description: The time since the client was last seen.}
                        notes: {type: array, items: {type: string}}
        default: {$ref: "#/components/responses/Error"}

  /v1/topics/{topic}/configs:
    parameters: [{$ref: "#/components/parameters/topic"}]
    get:
      operationId: describeTopicConfigs
      summary: Show a topic's configuration
      responses:
        "200":
          description: All keys, including those with default values.
          content:
            application/json:
              schema:
                type: object
                required: [configs]
                properties:
                  configs: {type: array, items: {$ref: "#/components/schemas/Config"}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: alterTopicConfigs
      summary: Set keys, or reset them with null
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [configs]
              additionalProperties: false
              properties:
                configs: {type: object, additionalProperties: {type: [string, number, boolean, "null"]}}
                validate_only: {type: [boolean, "null"]}
            example: {configs: {retention.ms: 86400000}}
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}

  /v1/groups:
    get:
      operationId: listGroups
      summary: List the groups that the user may describe
      responses:
        "200":
          description: Groups, in no particular order.
          content:
            application/json:
              schema:
                type: object
                required: [groups]
                properties:
                  groups: {type: array, items: {$ref: "#/components/schemas/Group"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/groups/{group}:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      operationId: describeGroup
      summary: Describe a classic or consumer group and its members
      responses:
        "200":
          description: The group.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Group"
                  - required: [assignor, members]
                    properties:
                      assignor: {type: string}
                      members: {type: array, items: {$ref: "#/components/schemas/Member"}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteGroup
      summary: Delete a group that has no members, and its offsets
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}

  /v1/groups/{group}/offsets:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      operationId: listOffsets
      summary: Show a group's committed offsets and lag
      parameters: [{$ref: "#/components/parameters/int64"}]
      responses:
        "200":
          description: The offsets. An unknown group has none. A share group has its start offsets, and its lag is the unfinished records.
          content:
            application/json:
              schema:
                type: object
                required: [lag, unknown_partitions, offsets]
                properties:
                  lag: {$ref: "#/components/schemas/Integer"}
                  waiting:
                    $ref: "#/components/schemas/Integer"
                    description: Only for a share group. The part of `lag` that is in a delay or a backoff.
                  unknown_partitions:
                    type: integer
                    description: Partitions that `lag` omits, because they have no leader or no committed offset.
                  offsets: {type: array, items: {$ref: "#/components/schemas/Offset"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: commitOffsets
      summary: Commit offsets for a group that has no members
      description: An offset is that of the next record to read. After an error, some offsets may be committed.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              oneOf:
                - type: object
                  required: [cursor]
                  additionalProperties: false
                  properties:
                    cursor: {type: string}
                - type: object
                  required: [offsets]
                  additionalProperties: false
                  properties:
                    offsets:
                      type: array
                      minItems: 1
                      items:
                        type: object
                        required: [topic, partition, offset]
                        properties:
                          topic: {$ref: "#/components/schemas/TopicName"}
                          partition: {$ref: "#/components/schemas/Integer"}
                          offset: {$ref: "#/components/schemas/Integer"}
                          metadata: {type: [string, "null"]}
            example: {offsets: [{topic: orders, partition: 0, offset: 0}]}
      responses:
        "204": {description: All offsets are committed.}
        default: {$ref: "#/components/responses/Error"}

  /v1/groups/{group}/offsets/{topic}:
    parameters: [{$ref: "#/components/parameters/group"}, {$ref: "#/components/parameters/topic"}]
    delete:
      operationId: deleteOffsets
      summary: Delete a group's offsets for one topic
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}

  /v1/cluster/health:
    get:
      operationId: getHealth
      summary: Show whether the cluster is healthy, and why not
      responses:
        "200":
          description: This broker's view, healthy or not. Only topics that the user may describe count.
          content:
            application/json:
              schema:
                type: object
                required: [healthy, brokers, brokers_up, problems]
                properties:
                  healthy: {type: boolean}
                  brokers: {type: integer}
                  brokers_up: {type: integer}
                  problems:
                    type: array
                    items:
                      type: object
                      required: [kind, reason]
                      properties: {kind: {type: string}, reason: {type: string}}
                  survives_broker_loss: {type: boolean}
                  survives_rack_loss: {type: boolean, description: Absent without several racks}
                  warnings:
                    type: array
                    description: Placements that would not survive such a loss, brokers that could not restart, and expiring certificates
                    items:
                      type: object
                      required: [kind, reason]
                      properties: {kind: {type: string}, reason: {type: string}}
        default: {$ref: "#/components/responses/Error"}

  /v1/session:
    get:
      operationId: describeSession
      summary: Show the current user and the ways to log in
      security: []
      responses:
        "200": {$ref: "#/components/responses/Session"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: logIn
      summary: Get a session cookie that every broker accepts
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              anyOf:
                - type: object
                  required: [username, password]
                  properties: {username: {type: string}, password: {type: string}}
                - type: object
                  required: [token]
                  properties: {token: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/Session"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: logOut
      summary: Remove the session cookie
      security: []
      responses:
        "204": {description: Done.}
        default: {$ref: "#/components/responses/Error"}

  /v1/session/oidc:
    post:
      operationId: beginSingleSignOn
      summary: Begin a login with OpenID Connect
      description: Sets a login cookie. Status 404 means that single sign-on is not configured, and 503 that the provider is unavailable.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                return_to:
                  description: The console's page to open after the login.
                  type: [string, "null"]
                  pattern: "^#/[!-~]*$"
                  maxLength: 1024
                reauthenticate:
                  description: Asks the provider to authenticate the person even if it has a session (prompt=login).
                  type: boolean
      responses:
        "200":
          description: The identity provider's URL, for the browser to open.
          content:
            application/json:
              schema: {type: object, required: [url], properties: {url: {type: string}}}
        default: {$ref: "#/components/responses/Error"}

  /v1/session/oidc/callback:
    get:
      operationId: finishSingleSignOn
      summary: Receive the identity provider's redirect, and set the session cookie
      security: []
      parameters:
        - {name: state, in: query, schema: {type: string}}
        - {name: code, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
      responses:
        "303":
          description: |
            A redirect to console.url. After a failure, its parameter login_error is state,
            denied, unavailable, rejected or groups, and the broker's log has the reason.
        default: {$ref: "#/components/responses/Error"}

  /v1/openapi.yaml:
    get:
      operationId: getOpenApi
      summary: Get this file
      security: []
      responses:
        "200": {description: This file., content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Error"}

components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    bearer: {type: http, scheme: bearer, bearerFormat: JWT}
    session: {type: apiKey, in: cookie, name: flotilla_session}
    certificate: {type: mutualTLS}

  parameters:
    topic: {name: topic, in: path, required: true, schema: {$ref: "#/components/schemas/TopicName"}, example: orders}
    group: {name: group, in: path, required: true, schema: {type: string, minLength: 1}, example: billing}
    int64: {name: int64, in: query, schema: {enum: [number, string], default: number}}

  responses:
    Error:
      description: The request failed. After status 429 or 503 it may succeed later.
      content:
        application/json:
          schema:
            type: object
            required: [error, message]
            properties:
              error: {type: string, description: "The name of the Kafka error, or else of the HTTP status."}
              message: {type: string}
              results: {$ref: "#/components/schemas/ProduceResults"}
    Session:
      description: The session.
      content:
        application/json:
          schema:
            type: object
            required: [user, method, login_methods, expires_ms]
            properties:
              user: {type: [string, "null"], description: Null if the client must log in.}
              method: {enum: [none, password, token, certificate, oidc]}
              login_methods: {type: array, items: {enum: [password, token]}}
              expires_ms: {type: [integer, "null"]}
              display_name: {type: [string, "null"], description: The person's name at the identity provider.}
              roles: {type: array, items: {type: string}}
              oidc_enabled: {type: boolean, description: Single sign-on is configured.}
              oidc_groups_missing: {type: boolean, description: The identity provider sent no groups at the login.}
              oidc_session_ended:
                type: boolean
                description: The cookie is from single sign-on, and the login must be repeated.

  schemas:
    Integer: {type: [integer, string], format: int64, pattern: "^-?[0-9]+$"}
    OptionalInteger: {type: [integer, string, "null"], format: int64, pattern: "^-?[0-9]+$"}
    TopicName: {type: string, pattern: "^[a-zA-Z0-9._-]{1,249}$"}
    Data:
      description: |
        Bytes, in the encoding that the member beside them names. Without an encoding, a string
        is UTF-8 text, null is null, and any other value is stored as its JSON text.
    Encoding: {enum: [json, utf8, base64, null]}
    Header:
      type: object
      required: [key]
      additionalProperties: false
      properties:
        key: {$ref: "#/components/schemas/Data"}
        key_encoding: {$ref: "#/components/schemas/Encoding"}
        value: {$ref: "#/components/schemas/Data"}
        value_encoding: {$ref: "#/components/schemas/Encoding"}
    NewRecord:
      allOf:
        - $ref: "#/components/schemas/RecordFields"
        - properties:
            if_end:
              $ref: "#/components/schemas/Integer"
              description: Write only if the partition ends at this offset. The topic must have `append.conditions`.
            if_unchanged:
              $ref: "#/components/schemas/Integer"
              description: Write only if the key has no record at or after this offset. Excludes `if_end`.
      unevaluatedProperties: false
    RecordFields:
      type: object
      required: [value]
      properties:
        partition: {$ref: "#/components/schemas/OptionalInteger"}
        offset: {description: "Ignored by produce, so that a consumed record can be sent again."}
        topic:
          description: |
            Marks a record from `flotilla consume --json`, in which a string that begins with
            `base64:` is binary data. Its value is ignored.
        delivery_count: {description: Ignored by produce.}
        position: {description: Ignored by produce.}
        timestamp: {$ref: "#/components/schemas/OptionalInteger"}
        key: {$ref: "#/components/schemas/Data"}
        key_encoding: {$ref: "#/components/schemas/Encoding"}
        value: {$ref: "#/components/schemas/Data"}
        value_encoding: {$ref: "#/components/schemas/Encoding"}
        headers:
          type: [array, "null"]
          items:
            anyOf:
              - $ref: "#/components/schemas/Header"
              - {type: array, minItems: 2, maxItems: 2, description: "Produce only: a name and a value."}
    Record:
      description: "The encoding `utf8` is left out, unless the text begins with `base64:`."
      allOf:
        - $ref: "#/components/schemas/RecordFields"
        - required: [partition, offset, timestamp, key, value, headers]
          properties:
            offset: {$ref: "#/components/schemas/Integer"}
            key_schema: {$ref: "#/components/schemas/RecordSchema"}
            key_decoded: {description: "The key as JSON. Numbers are exact, and can exceed a double."}
            value_schema: {$ref: "#/components/schemas/RecordSchema"}
            value_decoded: {description: The value as JSON.}
      unevaluatedProperties: false
    LatestRecord:
      allOf:
        - $ref: "#/components/schemas/RecordFields"
        - required: [partition, offset, timestamp, position, key, value, headers]
          properties:
            offset: {$ref: "#/components/schemas/OptionalInteger"}
            position:
              $ref: "#/components/schemas/Integer"
              description: The offset up to which the partition was read. Pass it as `if_unchanged` or `if_end`.
            key_schema: {$ref: "#/components/schemas/RecordSchema"}
            key_decoded: {description: The key as JSON.}
            value_schema: {$ref: "#/components/schemas/RecordSchema"}
            value_decoded: {description: The value as JSON.}
      unevaluatedProperties: false
    RecordSchema:
      description: The schema that a key or value names, by `id` or by `guid`.
      type: object
      additionalProperties: false
      properties:
        id: {type: integer}
        guid: {type: string, format: uuid}
        type: {enum: [AVRO, PROTOBUF, JSON]}
        error: {type: string, description: Why the data was not decoded.}
        message: {type: string, description: "The Protobuf message, unless it is the schema's first."}
        warning: {type: string, description: Why the decoded data may be wrong.}
    SchemaChoice:
      description: A schema, by `id` or by `guid`.
      type: object
      additionalProperties: false
      properties:
        id: {type: integer, minimum: 1, maximum: 2147483647}
        guid: {type: string, format: uuid}
        type: {description: Ignored.}
        message: {type: string, description: "The Protobuf message. The default is the schema's first."}
    ProduceResults:
      description: One for each record, in order. Each has an offset or an error.
      type: array
      items:
        type: object
        required: [partition]
        properties:
          partition: {type: integer}
          offset: {$ref: "#/components/schemas/Integer"}
          timestamp: {$ref: "#/components/schemas/Integer"}
          error: {type: string, description: Only after REQUEST_TIMED_OUT may the record have been written.}
          conflict: {type: boolean, description: "The record's condition failed. If it is the first error, the status is 409."}
    Page:
      type: object
      required: [records, cursor, at_end, warnings]
      properties:
        records: {type: array, items: {$ref: "#/components/schemas/Record"}}
        cursor: {type: string}
        at_end: {type: boolean, description: The page reached the end of every partition.}
        warnings:
          description: Partitions that are unavailable, or whose next records were deleted.
          type: array
          items:
            type: object
            required: [partition, error]
            properties:
              partition: {type: integer}
              error: {type: string}
              skipped: {$ref: "#/components/schemas/Integer"}
    Topic:
      type: object
      required: [name, id, internal, partition_count, replication_factor]
      properties:
        name: {type: string}
        id: {type: string}
        internal: {type: boolean}
        partition_count: {type: integer}
        replication_factor: {type: integer}
    Partition:
      description: Without a leader, `leader` is -1 and the offsets are null.
      type: object
      required: [partition, leader, replicas, isr, start_offset, end_offset]
      properties:
        partition: {type: integer}
        leader: {type: integer}
        replicas: {type: array, items: {type: integer}}
        isr: {type: array, items: {type: integer}}
        start_offset: {$ref: "#/components/schemas/OptionalInteger"}
        end_offset: {$ref: "#/components/schemas/OptionalInteger"}
    Config:
      type: object
      required: [name, value, source, read_only, documentation]
      properties:
        name: {type: string}
        value: {type: [string, "null"]}
        source: {enum: [topic, broker, cluster, file, default]}
        read_only: {type: boolean}
        documentation: {type: [string, "null"]}
    Group:
      type: object
      required: [name, type, state, protocol_type]
      properties:
        name: {type: string}
        type: {type: string}
        state: {type: string}
        protocol_type: {type: string}
    Member:
      type: object
      required: [member_id, instance_id, client_id, host, assignment]
      properties:
        member_id: {type: string}
        instance_id: {type: [string, "null"]}
        client_id: {type: string}
        host: {type: string}
        assignment:
          type: array
          items:
            type: object
            required: [topic, partitions]
            properties:
              topic: {type: string}
              partitions: {type: array, items: {type: integer}}
        active_tasks:
          description: Only in a streams group, whose members have an empty assignment.
          type: array
          items:
            type: object
            required: [subtopology, partitions]
            properties:
              subtopology: {type: string}
              partitions: {type: array, items: {type: integer}}
    Offset:
      type: object
      required: [topic, partition, offset, metadata, end_offset, lag, state, why]
      properties:
        topic: {type: string}
        partition: {type: integer}
        offset: {$ref: "#/components/schemas/Integer"}
        metadata: {type: [string, "null"]}
        end_offset: {$ref: "#/components/schemas/OptionalInteger"}
        lag: {$ref: "#/components/schemas/OptionalInteger"}
        waiting: {$ref: "#/components/schemas/Integer"}
        state: {type: string, enum: [read, current, slow, unknown, gone, waits, stuck, delayed, archiving]}
        why: {type: string}
