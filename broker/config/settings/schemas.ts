// Settings of the schema registry, which only moldau has.
import { COMPATIBILITY_LEVELS } from '../../../protocol/constants.ts'
import { list, long, text, word } from './setting.ts'

export const schemaSettings = {
  'moldau.schema.registry': word(
    'auto',
    ['auto', 'on', 'off'],
    'Whether the schema registry is served at moldau.http.listener, at moldau.schema.registry.listener, and to the moldau CLI over its Kafka connection. Callers authenticate as on the client listeners. auto: served if it has a listener of its own, or if moldau.http.listener is a loopback address and moldau.console is not off.'
  ),
  'moldau.schema.registry.listener': text(
    'off',
    'A dedicated address for the schema registry: host:port, or off. It uses TLS as moldau.http.listener does. If the port is in use, the broker starts without it.',
    { pattern: { like: /^(off|\[[\da-fA-F:.]+\]:\d+|[^\s:]*:\d+)$/, says: 'host:port or off' } }
  ),
  'moldau.schema.registry.topic': text('_schemas', 'The topic with the schemas. It must be the same on all nodes.', {
    pattern: { like: /^(?!\.\.?$)[\w.-]{1,249}$/, says: 'the name of a topic' }
  }),
  'moldau.schema.registry.compatibility': word(
    'BACKWARD',
    COMPATIBILITY_LEVELS,
    'The compatibility level that applies until one is set in the registry. It must be the same on all nodes.'
  ),
  'moldau.schema.registry.failover.ms': long(
    -1,
    'The time of the last failover in which the newest schemas may have been lost. It is set by a restore, and by a mirror promotion with --now. Each change raises the next schema id in every context by at least 10,000, so that lost ids are not reused.',
    { min: -1, update: 'cluster-wide' }
  ),
  'moldau.schema.registry.id.range': text(
    '',
    "The id of the registry's topic, and the range of schema ids assigned with that topic. The registry sets this value. If the topic is replaced, the registry assigns higher ids.",
    { pattern: { like: /^([^:]+:\d+:\d+)?$/, says: 'TOPIC_ID:ABOVE:UP_TO' }, update: 'cluster-wide' }
  ),
  'moldau.schema.registry.ignored.groups': list(
    '',
    'The groups of other schema registries that use another topic. While any other group of a registry has members, moldau does not write to its topic.'
  )
}
