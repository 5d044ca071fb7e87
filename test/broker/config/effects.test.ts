// A setting with an effect is named by a test, or listed here as untested. A new setting that is neither fails this test.
// For the settings that users of Kafka rely on, the lists also say which file observes the effect.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { SCOPES, settingOf } from '../../../broker/config/settings/table.ts'
import { projectFiles } from '../../harness/project.ts'

const CONNECTIONS = 'test/broker/config/effects-connections.test.ts'
const TOPICS = 'test/broker/config/effects-topics.test.ts'
const GROUPS = 'test/broker/config/effects-groups.test.ts'
const TRANSACTIONS = 'test/broker/transactions/settings.test.ts'
const CONSUMERS = 'test/broker/groups/consumer/consumer-groups.test.ts'
const STREAMS = 'test/broker/groups/streams-groups.test.ts'
const DISKS = 'test/broker/directories/disks.test.ts'
const CONFIG = 'test/broker/config/config.test.ts'
const TABLE = 'test/broker/config/table.test.ts'
const TIERING = 'test/broker/config/tiering-settings.test.ts'
const CLEANER = 'test/storage/cleaner/cleaner.test.ts'
const COMPACTION = 'test/broker/config/effects-compaction.test.ts'

/** For each setting, the test file that observes its effect. If that file does not contain the name of the setting, the
 *  second element is the text to look for. */
const TOPIC_EFFECTS: Record<string, [path: string, word?: string]> = {
  'leader.replication.throttled.replicas': ['test/broker/partitions/throttles.test.ts'],
  'follower.replication.throttled.replicas': ['test/broker/partitions/throttles.test.ts'],
  'cleanup.policy': [TOPICS],
  'retention.ms': [TOPICS],
  'retention.bytes': [TOPICS],
  'segment.bytes': [TOPICS],
  'segment.ms': [TOPICS],
  'segment.jitter.ms': [TOPICS],
  'segment.index.bytes': [TOPICS],
  'index.interval.bytes': [TOPICS],
  preallocate: [TOPICS],
  'max.decompressed.message.bytes': [TOPICS],
  'max.message.bytes': [TOPICS],
  'min.insync.replicas': [TOPICS],
  'unclean.leader.election.enable': ['test/replication/controller/brokers.test.ts', 'unclean'],
  'compression.type': [TOPICS],
  'compression.gzip.level': [TOPICS, "['gzip', '1', '9']"],
  'compression.zstd.level': [TOPICS, "['zstd', '1', '19']"],
  'message.timestamp.type': [TOPICS],
  'message.timestamp.before.max.ms': [TOPICS],
  'message.timestamp.after.max.ms': [TOPICS],
  'flush.messages': [TOPICS],
  'flush.ms': [TOPICS],
  'delete.retention.ms': [COMPACTION],
  'min.cleanable.dirty.ratio': [COMPACTION],
  'min.compaction.lag.ms': [COMPACTION],
  'max.compaction.lag.ms': [COMPACTION],
  'file.delete.delay.ms': [TOPICS],
  'remote.storage.enable': [TIERING],
  'local.retention.ms': [TIERING],
  'local.retention.bytes': [TIERING],
  'remote.log.copy.disable': [TIERING],
  'remote.log.delete.on.disable': ['test/replication/controller/tiering-checks.test.ts']
}

const BROKER_EFFECTS: Record<string, [path: string, word?: string]> = {
  'cordoned.log.dirs': [DISKS],
  'log.dir.failure.timeout.ms': [DISKS],
  listeners: [CONNECTIONS],
  'advertised.listeners': [CONNECTIONS],
  'listener.security.protocol.map': [CONNECTIONS],
  'num.partitions': [CONNECTIONS],
  'default.replication.factor': [CONNECTIONS],
  'auto.create.topics.enable': [CONNECTIONS],
  'delete.topic.enable': [CONNECTIONS],
  'socket.request.max.bytes': [CONNECTIONS],
  'connections.max.idle.ms': [CONNECTIONS],
  'max.connections': [CONNECTIONS],
  'max.connections.per.ip': [CONNECTIONS],
  'max.connections.per.ip.overrides': [CONNECTIONS],
  'fetch.max.bytes': [CONNECTIONS],
  'max.incremental.fetch.session.cache.slots': [CONNECTIONS],
  'max.request.partition.size.limit': [CONNECTIONS],
  'replica.lag.time.max.ms': ['test/replication/leader.test.ts', 'replicaLagTimeMaxMs'],
  'replica.high.watermark.checkpoint.interval.ms': [TOPICS],
  'log.flush.offset.checkpoint.interval.ms': [TOPICS],
  'log.flush.start.offset.checkpoint.interval.ms': [TOPICS],
  'log.flush.scheduler.interval.ms': [TOPICS],
  'log.retention.hours': [TOPICS],
  'log.retention.minutes': [TABLE],
  'log.retention.ms': [TOPICS],
  'log.roll.hours': [TOPICS],
  'log.roll.ms': [TOPICS],
  'log.roll.jitter.hours': [TABLE],
  'log.retention.check.interval.ms': [TOPICS],
  'log.initial.task.delay.ms': [TOPICS],
  'log.cleaner.enable': [COMPACTION],
  'log.cleaner.dedupe.buffer.size': [CLEANER, 'dedupeBufferBytes'],
  'log.cleaner.io.buffer.size': [CLEANER, 'ioBufferBytes'],
  'log.cleaner.io.buffer.load.factor': [CLEANER, 'dedupeBufferLoadFactor'],
  'log.cleaner.backoff.ms': [COMPACTION],
  'log.cleaner.io.max.bytes.per.second': [CLEANER, 'ioMaxBytesPerSecond'],
  'request.timeout.ms': ['test/broker/controller/forwarding.test.ts'],
  'auto.leader.rebalance.enable': ['test/broker/controller/controller.test.ts'],
  'leader.imbalance.check.interval.seconds': ['test/broker/controller/controller.test.ts'],
  'unclean.leader.election.interval.ms': [
    'test/replication/controller/brokers.test.ts',
    'leadership returns to the preferred replica, and unclean elections follow the setting'
  ],
  'broker.heartbeat.interval.ms': [CONNECTIONS],
  'broker.session.timeout.ms': [CONNECTIONS],
  'replica.fetch.wait.max.ms': ['test/broker/partitions/replica-fetching.test.ts'],
  'num.replica.fetchers': ['test/broker/partitions/replica-fetching.test.ts'],
  'controller.quorum.voters': ['test/cluster/cluster.test.ts'],
  'controller.quorum.auto.join.enable': ['test/broker/quorum/changing-voters.test.ts'],
  'controller.quorum.fetch.timeout.ms': ['test/simulate/sick-nodes.test.ts'],
  'controller.quorum.fetch.max.bytes': ['test/broker/quorum/quorum.test.ts'],
  'controller.quorum.fetch.snapshot.max.bytes': ['test/broker/quorum/quorum-world.ts'],
  'metadata.log.max.snapshot.interval.ms': [TOPICS],
  'metadata.log.max.record.bytes.between.snapshots': [TOPICS],
  'moldau.allow.unsecured': ['test/broker/startup/secured-directory.test.ts'],
  'moldau.topics': ['test/broker/startup/first-topics.test.ts'],
  'moldau.topics.file': ['test/broker/startup/first-topics.test.ts'],
  'offsets.topic.num.partitions': [CONNECTIONS],
  'offsets.topic.replication.factor': [CONNECTIONS],
  'offsets.topic.segment.bytes': [CONNECTIONS],
  'offsets.retention.minutes': [GROUPS],
  'offsets.retention.check.interval.ms': [GROUPS],
  'offset.metadata.max.bytes': [GROUPS],
  'offsets.commit.timeout.ms': [GROUPS],
  'group.min.session.timeout.ms': [GROUPS],
  'group.max.session.timeout.ms': [GROUPS],
  'group.initial.rebalance.delay.ms': [GROUPS],
  'group.max.size': [GROUPS],
  'group.consumer.assignment.interval.ms': [CONSUMERS],
  'group.consumer.assignors': [CONSUMERS],
  'group.consumer.heartbeat.interval.ms': [CONSUMERS],
  'group.consumer.max.size': [CONSUMERS],
  'group.consumer.session.timeout.ms': [CONSUMERS],
  'moldau.group.rebalance.heartbeat.interval.ms': [CONSUMERS],
  'group.consumer.migration.policy': ['test/broker/groups/consumer/migration.test.ts'],
  'group.streams.initial.rebalance.delay.ms': [STREAMS],
  'group.streams.num.standby.replicas': [STREAMS],
  'group.streams.rack.aware.assignment.tags': [STREAMS],
  'share.coordinator.state.topic.num.partitions': ['test/broker/features/shares/state/brokers.test.ts'],
  'share.coordinator.state.topic.replication.factor': ['test/broker/features/shares/state/brokers.test.ts'],
  'share.coordinator.state.topic.min.isr': ['test/broker/features/shares/state/brokers.test.ts'],
  'share.coordinator.snapshot.update.records.per.snapshot': ['test/broker/features/shares/state/brokers.test.ts'],
  'group.share.max.size': ['test/broker/groups/share/requests.test.ts'],
  'group.share.session.timeout.ms': ['test/broker/groups/share/requests.test.ts'],
  'group.share.record.lock.duration.ms': ['test/broker/features/shares/records.test.ts'],
  'group.share.delivery.count.limit': ['test/broker/features/shares/records.test.ts'],
  'group.share.partition.max.record.locks': ['test/broker/features/shares/records.test.ts'],
  'group.coordinator.rebalance.protocols': [CONFIG],
  'transaction.state.log.num.partitions': [TRANSACTIONS],
  'transaction.state.log.replication.factor': [TRANSACTIONS],
  'transaction.state.log.min.isr': [TRANSACTIONS],
  'transaction.state.log.segment.bytes': [TRANSACTIONS],
  'transaction.max.timeout.ms': [TRANSACTIONS],
  'transactional.id.expiration.ms': [TRANSACTIONS],
  'transaction.partition.verification.enable': [TRANSACTIONS],
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': [TRANSACTIONS],
  'transaction.remove.expired.transaction.cleanup.interval.ms': [TRANSACTIONS],
  'add.partitions.to.txn.retry.backoff.max.ms': [TRANSACTIONS],
  'moldau.transactions.memory.bytes': [TRANSACTIONS],
  'moldau.transaction.max.partitions': [TRANSACTIONS],
  'producer.id.expiration.ms': [GROUPS],
  'telemetry.max.bytes': ['test/broker/handlers/telemetry.test.ts'],
  'moldau.brokers': ['test/clients/launch/machine.test.ts'],
  'moldau.sendfile': ['test/process/sendfile.test.ts'],
  'moldau.log.flush.policy': [TOPICS],
  'moldau.http.listener': ['test/clients/cli.test.ts'],
  'moldau.log.level': ['test/clients/cli.test.ts'],
  'replica.selector.class': ['test/broker/fetch/nearest-replica.test.ts'],
  'moldau.balance.rate': ['test/broker/partitions/throttles.test.ts'],
  'moldau.balance.partitions': ['test/broker/partitions/throttles.test.ts'],
  'quota.window.num': ['test/broker/quotas/throttling.test.ts'],
  'quota.window.size.seconds': ['test/broker/quotas/throttling.test.ts'],
  'max.connection.creation.rate': ['test/broker/quotas/throttling.test.ts'],
  'sasl.enabled.mechanisms': ['test/broker/security/logins.test.ts'],
  'connections.max.reauth.ms': ['test/broker/security/logins.test.ts'],
  'connection.failed.authentication.delay.ms': ['test/broker/security/logins.test.ts'],
  'delegation.token.max.lifetime.ms': ['test/broker/security/logins.test.ts'],
  'delegation.token.expiry.time.ms': ['test/broker/security/logins.test.ts'],
  'authorizer.class.name': ['test/broker/security/logins.test.ts'],
  'super.users': ['test/broker/security/logins.test.ts'],
  'ssl.client.auth': ['test/broker/net/tls.test.ts'],
  'ssl.cipher.suites': ['test/broker/net/tls.test.ts'],
  'ssl.principal.mapping.rules': ['test/broker/net/tls.test.ts'],
  'moldau.disk.reserve.bytes': [TOPICS],
  'metadata.max.idle.interval.ms': ['test/broker/controller/idle-records.test.ts'],
  'moldau.cluster.id': [CONNECTIONS]
}

/** Settings without an effect. The table of settings says why. */
const IGNORED_OF_TOPICS = ['compression.lz4.level']
const IGNORED_OF_BROKERS = `num.network.threads num.io.threads background.threads queued.max.requests
  socket.send.buffer.bytes socket.receive.buffer.bytes
  num.recovery.threads.per.data.dir log.cleaner.threads
  controlled.shutdown.enable initial.broker.registration.timeout.ms
  controller.quorum.append.linger.ms controller.quorum.retry.backoff.ms
  group.coordinator.threads group.coordinator.append.linger.ms
  transaction.two.phase.commit.enable`.split(/\s+/)

/** Settings with an effect whose whole name is in no other test. Add a test instead of a name. */
const UNTESTED = `alter.log.dirs.replication.quota.window.size.seconds consumer.assignment.interval.ms
  controller.quorum.election.backoff.max.ms controller.quorum.election.timeout.ms
  controller.quorum.request.timeout.ms group.consumer.max.assignment.interval.ms
  group.consumer.min.assignment.interval.ms group.consumer.min.session.timeout.ms
  group.consumer.regex.refresh.interval.ms group.share.max.assignment.interval.ms
  group.share.max.heartbeat.interval.ms group.share.max.partition.max.record.locks
  group.share.max.record.lock.duration.ms group.share.max.session.timeout.ms
  group.share.min.assignment.interval.ms group.share.min.partition.max.record.locks
  group.streams.acceptable.recovery.lag group.streams.assignors group.streams.max.assignment.interval.ms
  group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms group.streams.max.size
  group.streams.max.standby.replicas group.streams.max.warmup.replicas group.streams.min.assignment.interval.ms
  group.streams.min.task.offset.interval.ms group.streams.task.offset.interval.ms
  log.cleaner.max.compaction.lag.ms log.cleaner.min.compaction.lag.ms log.flush.interval.ms
  log.local.retention.bytes log.message.timestamp.before.max.ms log.message.timestamp.type
  log.remote.copy.lag.bytes log.remote.copy.lag.ms log.roll.jitter.ms metadata.log.segment.bytes
  metadata.log.segment.ms moldau.alerts.ignored.topics moldau.applied.principals moldau.applied.users
  moldau.balance.cordoned moldau.console.hosts moldau.console.schema.registry.basic.auth.user.info
  moldau.console.schema.registry.bearer.auth.token moldau.console.schema.registry.ssl.truststore.location
  moldau.log.blocking.syncs moldau.log.check.reads moldau.remote.store.endpoint moldau.remote.store.path.style
  moldau.remote.store.session.token moldau.schema.registry.compatibility moldau.schema.registry.ignored.groups
  num.replica.alter.log.dirs.threads remote.list.offsets.request.timeout.ms
  remote.log.manager.copier.thread.pool.size remote.log.manager.copy.quota.window.size.seconds
  remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.quota.window.num
  remote.log.manager.fetch.quota.window.size.seconds replica.fetch.backoff.ms replica.fetch.min.bytes
  replica.fetch.response.max.bytes replica.socket.timeout.ms replication.quota.window.size.seconds
  sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.refresh.window.factor
  sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.clock.skew.seconds
  sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.ms
  sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope sasl.server.max.receive.size
  share.assignment.interval.ms share.heartbeat.interval.ms share.session.timeout.ms ssl.engine.factory.class
  streams.acceptable.recovery.lag streams.assignment.interval.ms streams.heartbeat.interval.ms
  streams.initial.rebalance.delay.ms streams.rack.aware.assignment.tags streams.session.timeout.ms
  streams.task.offset.interval.ms`.split(/\s+/)

/** The tests of releases only check that a name still exists. */
function namesInTests(): Set<string> {
  const files = projectFiles('test').filter(path => path.endsWith('.ts') && !path.startsWith('test/releases/'))
  const others = files.filter(path => path !== 'test/broker/config/effects.test.ts')
  return new Set(others.flatMap(path => readFileSync(path, 'utf8').match(/\w+(\.\w+)*/g) ?? []))
}

test('every setting that has an effect is named by a test, or is listed here', async t => {
  const listed = [...Object.keys(TOPIC_EFFECTS), ...Object.keys(BROKER_EFFECTS), ...UNTESTED]
  const known = namesInTests().union(new Set(listed))
  const settings = Object.values(SCOPES).flatMap(scope => Object.entries(scope))
  const effective = new Set(settings.filter(([, setting]) => setting.ignored === null).map(([key]) => key))
  t.strictSame([...effective.difference(known)], [], 'settings without a test')
  t.strictSame([...new Set(UNTESTED).difference(effective)], [], 'listed settings that are gone or have no effect')
})

test('every listed setting is mentioned in the test file that is listed for it', async t => {
  const texts = new Map<string, string>()
  const textOf = (path: string): string => {
    const known = texts.get(path) ?? readFileSync(path, 'utf8')
    texts.set(path, known)
    return known
  }
  const wrong: string[] = []
  for (const [scope, effects] of [
    ['topic', TOPIC_EFFECTS],
    ['broker', BROKER_EFFECTS]
  ] as const) {
    for (const [key, [path, word]] of Object.entries(effects)) {
      const setting = settingOf(scope, key)
      if (setting === undefined) wrong.push(`${scope} ${key}: no such setting`)
      else if (setting.ignored !== null) wrong.push(`${scope} ${key}: its row says that it has no effect`)
      else if (!textOf(path).includes(word ?? key)) wrong.push(`${scope} ${key}: ${path} does not speak of it`)
    }
  }
  t.strictSame(wrong, [])
})

test('for every setting that has no effect, the settings table gives the reason', async t => {
  const silent = (scope: 'topic' | 'broker', keys: readonly string[]) =>
    keys.filter(key => !settingOf(scope, key)?.ignored)
  t.strictSame(silent('topic', IGNORED_OF_TOPICS), [])
  t.strictSame(silent('broker', IGNORED_OF_BROKERS), [])
})
