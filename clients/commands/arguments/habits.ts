// What people type who are used to Kafka's scripts, kcat or rpk. A habit works if moldau has something with the same
// meaning. If the meaning differs, or if a guess could change data, the habit gets a pointer instead.

/** The words to use instead, or a sentence that points to the right command. */
export type Habit = readonly string[] | string

/** In the words that replace a flag, this stands for the flag's value. */
export const VALUE = '<value>'

/** Turns `{ 'a, b': x }` into a map with the keys a and b. */
function table(entries: Readonly<Record<string, Habit>>): ReadonlyMap<string, Habit> {
  return new Map(Object.entries(entries).flatMap(([keys, habit]) => keys.split(', ').map(key => [key, habit] as const)))
}

const write = (command: string): string => `write 'moldau ${command}'`

/** By the first words of the command line. */
export const COMMAND_HABITS = table({
  version: ['--version'],
  topics: ['topic'],
  'groups, consumer-groups, consumer-group': ['group'],
  'acls, security acl': ['acl'],
  'users, security user, acl user': ['user'],
  'quotas, cluster quotas': ['quota'],
  'transactions, cluster txn': ['transaction'],
  configs: ['config'],
  'schemas, subjects, registry schema, registry subject': ['schema'],
  'schema ls': ['schema', 'list'],
  'schema describe, schema show': ['schema', 'get'],
  'schema check-compatibility': ['schema', 'check'],
  'schema create, schema add': write('schema register SUBJECT FILE'),
  'schema rm, schema remove': write('schema delete SUBJECT'),
  'schema mode, registry mode': write('schema config --mode MODE'),
  'schema compatibility, registry compatibility-level': write('schema config --compatibility LEVEL'),
  'registry, schema-registry': write('schema'),
  'kafka-avro-console-consumer': write('consume TOPIC --decode'),
  'kafka-avro-console-producer': write('produce TOPIC --schema FILE'),
  profiles: ['profile'],
  mirrors: ['mirror'],
  'mirror ls': ['mirror', 'list'],
  'mirror describe': ['mirror', 'status'],
  'mirror alter': ['mirror', 'update'],
  'mirror failover': write('mirror promote MIRROR --now'),
  'kafka-mirror-maker, connect-mirror-maker': write('mirror create'),
  'brokers, cluster info, cluster metadata, cluster status, cluster describe': ['cluster'],
  'cluster health': ['doctor'],
  // rpk reads a topic from its start.
  'topic consume': ['consume', '--from', 'start'],
  'topic produce': ['produce'],
  'topic ls': ['topic', 'list'],
  'topic info': ['topic', 'describe'],
  'topic alter-config': ['topic', 'alter'],
  'group ls': ['group', 'list'],
  'profile ls': ['profile', 'list'],
  'profile create': ['profile', 'add'],
  'profile current, profile print': ['profile', 'show'],
  'user create': ['user', 'add'],
  'topic add-partitions': `${write('topic alter TOPIC --partitions N')}, where N is the new total`,
  'topic trim-prefix, delete-records, kafka-delete-records': write('topic trim'),
  'topic rm, topic remove': write('topic delete TOPIC'),
  'group rm, group remove': write('group delete GROUP'),
  'group offset-delete': write('group delete-offsets'),
  'group reset-offsets, group reset': write('group seek GROUP --to PLACE'),
  'acl create, acl add': `${write('acl allow USER')} or 'moldau acl deny USER'`,
  'acl delete': write('acl remove USER'),
  'cluster config, config describe': `${write('config get broker')}, or topic:NAME or group:NAME in place of broker`,
  'config alter': write('config set topic:NAME name=value'),
  'cluster logdirs, kafka-log-dirs': write('disk list'),
  'kafka-dump-log': write('dump FILE'),
  'kafka-cluster, kafka-broker-api-versions': write('cluster'),
  'cluster partitions, kafka-reassign-partitions': `${write('cluster balance')} or 'moldau topic move'`,
  'cluster maintenance': `${write('cluster can-stop NODE')} or 'moldau cluster drain NODE'`,
  'kafka-leader-election': write('topic elect'),
  'context, contexts': write('profile'),
  'kafka-topics, kafka-get-offsets': write('topic'),
  'kafka-console-consumer, console-consumer': write('consume TOPIC'),
  'kafka-console-producer, console-producer': write('produce TOPIC'),
  'kafka-consumer-groups, kafka-share-groups, kafka-groups': write('group'),
  'kafka-configs': write('config get topic:NAME'),
  'kafka-acls': write('acl'),
  'kafka-metadata-quorum': write('quorum describe'),
  'kafka-storage': write('format'),
  'kafka-server-start': write('start FILE')
})

/** Kafka's scripts choose their action with a flag. By command; the words are those of a subcommand. */
export const ACTION_HABITS: Readonly<Record<string, ReadonlyMap<string, Habit>>> = {
  '': table({
    '-C': write('consume TOPIC'),
    '-P': write('produce TOPIC'),
    '-G': write('consume TOPIC --group GROUP'),
    '-L': `${write('cluster')}, 'moldau topic list' or 'moldau topic describe TOPIC'`,
    '-Q': write('topic describe TOPIC'),
    '-t': `${write('consume TOPIC')} or 'moldau produce TOPIC'`
  }),
  topic: table({
    '--list': ['list'],
    '--describe': ['describe'],
    '--create': ['create'],
    '--alter': ['alter'],
    '--delete': ['delete']
  }),
  group: table({
    '--list': ['list'],
    '--describe': ['describe'],
    '--delete': ['delete'],
    // Without --execute, Kafka's script only shows the offsets, and `seek` would move them.
    '--reset-offsets': `${write('group seek GROUP --to PLACE')}, which moves immediately unless you add --dry-run`,
    '--delete-offsets': ['delete-offsets']
  }),
  acl: table({
    '--list': ['list'],
    '--add': `${write('acl allow USER')} or 'moldau acl deny USER'`,
    '--remove': write('acl remove USER')
  }),
  config: table({
    '--describe': write('config get topic:NAME'),
    '--alter': `${write('config set topic:NAME name=value')} or 'moldau config delete topic:NAME name'`
  })
}

/** For every command that connects to a cluster. */
export const CONNECTION_HABITS = table({
  '--bootstrap-server, --bootstrap-servers, --broker-list, --brokers, --broker': ['--bootstrap', VALUE],
  '--command-config, --consumer.config, --producer.config': ['--config', VALUE],
  '--schema-registry, --schema-registry-url': ['--registry', VALUE],
  '--zookeeper': 'name a broker with -b HOST:PORT',
  '-F': "use --config FILE, with the names of Java's client",
  '-X, --command-property, --consumer-property, --producer-property, --user, --password, --sasl-mechanism, --tls-enabled':
    "a client's properties go into a file for --config, or into a profile: 'moldau profile add --help'"
})

const FORMAT = "use --format, such as --format '%k %v'; %v is the value and %T the topic"

/** Here --config is the source's file, and the login for this cluster must not go to the source. */
const MIRROR_HABITS = table({
  '--command-config, --producer.config': ['--target-config', VALUE],
  '--topic, --include, --whitelist': ['--topics', VALUE],
  '--replicas': ['--replication-factor', VALUE]
})

/** By command. They apply only where the command has no flag of that name. */
export const FLAG_HABITS: Readonly<Record<string, ReadonlyMap<string, Habit>>> = {
  consume: table({
    '--from-beginning': ['--from', 'start'],
    '--offset': ['--from', VALUE],
    '--max-messages, --num, -c': ['--number', VALUE],
    '--partitions': ['--partition', VALUE],
    '--isolation-level': ['--isolation', VALUE],
    '--read-committed': ['--isolation', 'read_committed'],
    '-e': ['--exit'],
    '-J, --json': ['--output', 'json'],
    '-C, -q, -u': [],
    '-G': ['--group', VALUE],
    '-f, -K, -D, --property, --formatter, --formatter-property': FORMAT,
    '--use-schema-registry': ['--decode'],
    '--timeout-ms': '--exit exits after the last record',
    '--include, --whitelist, --regex, -r': 'name each topic; there are no patterns'
  }),
  produce: table({
    '-K': ['--key-separator', VALUE],
    '--value-schema': ['--schema', VALUE],
    '--version': ['--schema-version', VALUE],
    '-z, --compression-codec': ['--compression', VALUE],
    '-P, -q': [],
    '--property, --reader-property, -f, --format': "for lines with keys use --key-separator ':' or --json",
    '-l': "for one record from each line, write 'moldau produce TOPIC < FILE'",
    '-Z, --tombstone': 'for a record without a value, use --json and the line {"key": "KEY", "value": null}',
    '--acks, --request-required-acks, --sync': 'the command always waits for all in-sync replicas'
  }),
  'topic create': table({
    '--replication-factor': ['--replicas', VALUE],
    '-c, --topic-config': ['--set', VALUE],
    '--replica-assignment': "create the topic, then place its replicas with 'moldau topic move'"
  }),
  'topic alter': table({
    '--add-config': 'use --set name=value, once for each setting',
    '--delete-config, --delete, -d': ['--unset', VALUE],
    '--replication-factor, --replicas, -r': `${write('topic move')} or 'moldau cluster balance --replication-factor N'`
  }),
  'topic list': table({
    '--exclude-internal': [],
    '-i': ['--internal'],
    '-d, --detailed': write('topic describe TOPIC')
  }),
  'topic describe': table({
    '-a, --print-all, -p, --print-partitions': [],
    '-c, --print-configs': write('config get topic:NAME --all'),
    '--under-replicated-partitions, --unavailable-partitions, --under-min-isr-partitions, --at-min-isr-partitions':
      "'moldau doctor' names such partitions"
  }),
  'topic delete': table({
    '--force, --no-confirm': ['--yes'],
    '-r, --regex': 'name each topic; there are no patterns'
  }),
  // Without these, --version would print the version of moldau and exit with 0.
  'schema check': table({ '--version, --schema-version': ['--against', VALUE], '--level': ['--compatibility', VALUE] }),
  'schema diff': table({ '--version': write('schema diff SUBJECT OLD NEW') }),
  'schema register': table({ '--version': 'the registry chooses the version' }),
  'schema config': table({ '--level': ['--compatibility', VALUE] }),
  'mirror create': MIRROR_HABITS,
  'mirror update': MIRROR_HABITS,
  'quorum describe': table({ '--status, --replication': [] }),
  'group list': table({ '--state': 'the list shows the state of every group' }),
  'group describe': table({
    '--members, --offsets, --state, --verbose': [],
    '--all-groups': "'moldau group list' shows the lag of all groups"
  }),
  'group delete': table({ '--force, --no-confirm': ['--yes'], '--all-groups': 'name each group' }),
  'group seek': table({
    '--to-earliest': ['--to', 'start'],
    '--to-latest': ['--to', 'end'],
    '--to-offset': ['--to', VALUE],
    '--to-datetime': 'use --to 2026-12-18T09:00Z; a time without a zone is local',
    '--shift-by': 'use --by -100 or --by +100',
    '--by-duration': 'use --to 2h for two hours ago',
    '--topics': 'use --topic, once for each topic',
    '--all-topics, --execute': []
  })
}

/** Flags with which other tools name what is an argument here. By the name of the argument. */
export const ARGUMENT_FLAGS: Readonly<Record<string, readonly string[]>> = {
  TOPIC: ['--topic', '-t'],
  GROUP: ['--group', '-g'],
  SUBJECT: ['--subject'],
  VERSION: ['--version', '--schema-version']
}
