// Settings of the schema registry, which only moldau has.
import { COMPATIBILITY_LEVELS } from '../../../protocol/constants.ts'
import { list, long, text, word } from './setting.ts'

export const schemaSettings = {
  'moldau.schema.registry': word(
    'auto',
    ['auto', 'on', 'off'],
    'Whether the schema registry is served at moldau.http.listener, at moldau.schema.registry.listener, and to the commands. Callers log in as on the listeners for clients. auto: served if it has a listener of its own, or if moldau.http.listener is a loopback address and moldau.console is not off.'
  ),
  'moldau.schema.registry.listener': text(
    'off',
    'An address for the schema registry alone: host:port, or off. It has the TLS of moldau.http.tls.listener. If the port is in use, the broker starts without it.',
    { pattern: { like: /^(off|\[[\da-fA-F:.]+\]:\d+|[^\s:]*:\d+)$/, says: 'host:port or off' } }
  ),
  'moldau.schema.registry.topic': text('_schemas', 'The topic with the schemas. It must be the same on all nodes.', {
    pattern: { like: /^(?!\.\.?$)[\w.-]{1,249}$/, says: 'the name of a topic' }
  }),
  'moldau.schema.registry.compatibility': word(
    'BACKWARD',
    COMPATIBILITY_LEVELS,
    'The compatibility level while the registry has none stored. It must be the same on all nodes.'
  ),
  'moldau.schema.registry.failover.ms': long(
    -1,
    'When the newest schemas may have been lost. A restore and a promotion with --now set it. After each change, the next id in each context is higher by at least 10,000.',
    { min: -1, update: 'cluster-wide' }
  ),
  'moldau.schema.registry.id.range': text(
    '',
    'Set by the registry: the id of its topic, and the range of the schema ids that this topic gives. A topic that replaces it gives higher ids.',
    { pattern: { like: /^([^:]+:\d+:\d+)?$/, says: 'TOPIC_ID:ABOVE:UP_TO' }, update: 'cluster-wide' }
  ),
  'moldau.schema.registry.ignored.groups': list(
    '',
    'The groups of other schema registries that use another topic. While any other group of a registry has members, moldau does not write to its topic.'
  )
}
