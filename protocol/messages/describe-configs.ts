// DescribeConfigs, API key 32. Version 1 adds synonyms (KIP-226), version 3 types and documentation (KIP-569).

import { api, array, bool, i8, i16, i32, text } from '../schema.ts'

/** The settings of a topic that decide whether retention deletes a record as soon as it is written. */
export const EXPIRY_SETTINGS = ['retention.ms', 'cleanup.policy', 'message.timestamp.type']

/** DescribeConfigsResponse.ConfigSource */
export const ConfigSource = {
  TOPIC: 1,
  DYNAMIC_BROKER: 2,
  DYNAMIC_DEFAULT_BROKER: 3,
  STATIC_BROKER: 4,
  DEFAULT: 5,
  DYNAMIC_BROKER_LOGGER: 6,
  CLIENT_METRICS: 7,
  GROUP: 8
} as const

/** Lists settings of topics, brokers, groups and client metrics. */
export const describeConfigs = api({
  key: 32,
  name: 'DescribeConfigs',
  versions: [1, 4],
  flexibleFrom: 4,
  listeners: ['broker', 'controller'],
  request: {
    resources: array({
      resourceType: i8,
      resourceName: text,
      configurationKeys: array(text).orNull()
    }),
    includeSynonyms: bool,
    includeDocumentation: bool.since(3),
    /** moldau's own. Asks only for the EXPIRY_SETTINGS, for which Write on a topic is sufficient. */
    isForWriter: bool.tag(1000, 4),
    /** moldau's own. The client does without what it may not describe, so a refusal is neither logged nor counted. */
    isOptional: bool.tag(1001, 4)
  },
  response: {
    throttleTimeMs: i32,
    results: array({
      errorCode: i16,
      errorMessage: text.orNull().default(null),
      resourceType: i8,
      resourceName: text,
      configs: array({
        name: text,
        value: text.orNull(),
        readOnly: bool,
        configSource: i8.default(-1),
        isSensitive: bool,
        synonyms: array({
          name: text,
          value: text.orNull(),
          source: i8
        }),
        configType: i8.since(3),
        documentation: text.since(3).orNull()
      })
    })
  }
})
