// The topic settings with which a topic refuses records. The names are Confluent's and Redpanda's, and either will do.
import { boolean, text } from './setting.ts'

/** DescribeConfigs of the other topics is the same as Apache Kafka's. */
const ONLY_IF_SET = { onlyIfSet: true } as const
const STRATEGY = {
  like: /^(io\.confluent\.kafka\.serializers\.subject\.)?(Topic|Record|TopicRecord)NameStrategy$/,
  says: 'TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy, with or without the package of the Java class'
}

const validation = (side: string) =>
  boolean(
    false,
    `Whether each ${side} that is not null must refer to a schema of the topic's subject that has not been deleted.`,
    ONLY_IF_SET
  )
const strategy = (side: string) =>
  text(
    'TopicNameStrategy',
    `The subject of the ${side}s: TOPIC-${side}, the full name of the schema's record, or TOPIC-NAME.`,
    { ...ONLY_IF_SET, pattern: STRATEGY }
  )

export const schemaCheckSettings = {
  'confluent.key.schema.validation': validation('key'),
  'confluent.key.subject.name.strategy': strategy('key'),
  'confluent.value.schema.validation': validation('value'),
  'confluent.value.subject.name.strategy': strategy('value'),
  'moldau.schema.payload.validation': boolean(
    false,
    'Whether schema validation also decodes each validated key or value with its schema. If neither key nor value validation is enabled, this setting enables it for values.',
    ONLY_IF_SET
  ),
  'redpanda.key.schema.id.validation': validation('key'),
  'redpanda.key.subject.name.strategy': strategy('key'),
  'redpanda.value.schema.id.validation': validation('value'),
  'redpanda.value.subject.name.strategy': strategy('value')
}
