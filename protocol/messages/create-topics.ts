// CreateTopics, API key 19. From version 4 on, the numbers of partitions and replicas can be left to the broker's
// defaults (KIP-464). Version 5 returns the settings of the new topics (KIP-525), version 7 their ids (KIP-516).

import { api, array, bool, i8, i16, i32, text, uuid } from '../schema.ts'

/** Creates topics. */
export const createTopics = api({
  key: 19,
  name: 'CreateTopics',
  versions: [2, 7],
  flexibleFrom: 5,
  listeners: ['broker', 'controller'],
  request: {
    topics: array({
      name: text,
      numPartitions: i32,
      replicationFactor: i16,
      assignments: array({
        partitionIndex: i32,
        brokerIds: array(i32)
      }),
      configs: array({
        name: text,
        value: text.orNull()
      }),
      /** moldau's own. If positive, the topic gets a replica on each machine up to this number, also on machines that
       *  join later. `replicationFactor` is then only for controllers that cannot do that. */
      replicationGoal: i16.tag(1000, 5)
    }),
    timeoutMs: i32.default(60000),
    validateOnly: bool
  },
  response: {
    throttleTimeMs: i32,
    topics: array({
      name: text,
      topicId: uuid.since(7),
      errorCode: i16,
      errorMessage: text.orNull().default(null),
      topicConfigErrorCode: i16.tag(0, 5),
      numPartitions: i32.since(5).default(-1),
      replicationFactor: i16.since(5).default(-1),
      configs: array({
        name: text,
        value: text.orNull(),
        readOnly: bool,
        configSource: i8.default(-1),
        isSensitive: bool
      })
        .since(5)
        .orNull()
    })
  }
})
