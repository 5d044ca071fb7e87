// MirrorMaker 2 as a process of its own, which copies one topic under the same name.
import { type ChildProcess, spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { classPathOf } from '../../kafka/downloads.ts'
import { CannotRun } from '../workload.ts'
import { atWorst } from './launch.ts'

/** As Kafka's script sets them, but with half of its largest heap. */
const JVM_FLAGS = '-Xms256m -Xmx1g -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35'
const OWN_TOPICS = [
  'checkpoints.topic',
  'heartbeats.topic',
  'offset-syncs.topic',
  'config.storage',
  'offset.storage',
  'status.storage'
]

/** The usual advice for a high rate. `codec` is that of the source's batches. */
export function tuningFor(codec: string, partitions: number): string[] {
  return [
    `tasks.max=${partitions}`,
    `to.producer.compression.type=${codec}`,
    'to.producer.batch.size=524288',
    'to.producer.linger.ms=20',
    'to.producer.send.buffer.bytes=-1',
    'from.consumer.receive.buffer.bytes=-1',
    'from.consumer.max.partition.fetch.bytes=4194304',
    'from.consumer.max.poll.records=2000'
  ]
}

export function spawnMirrorMaker(
  directory: string,
  copy: { readonly from: string; readonly to: string; readonly topic: string },
  tuning: readonly string[]
): ChildProcess {
  const classPath = classPathOf('connect')
  if (classPath === undefined) throw new CannotRun('MirrorMaker 2 needs Java and Maven')
  const file = join(directory, 'mirror-maker.properties')
  const lines = [
    'clusters=from,to',
    `from.bootstrap.servers=${copy.from}`,
    `to.bootstrap.servers=${copy.to}`,
    'from->to.enabled=true',
    `from->to.topics=${copy.topic}`,
    'replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
    'replication.factor=1',
    'plugin.discovery=service_load',
    ...OWN_TOPICS.map(name => `${name}.replication.factor=1`),
    // Several of these run for one source, and the worker of the other direction would join one group there.
    'to->from.emit.heartbeats.enabled=false',
    'offset-syncs.topic.location=target',
    // The process is stopped while it is not its turn.
    'to.session.timeout.ms=300000',
    'to.rebalance.timeout.ms=300000',
    'to.request.timeout.ms=310000',
    ...tuning
  ]
  writeFileSync(file, lines.join('\n'))
  const words = ['-cp', classPath.join(delimiter), 'org.apache.kafka.connect.mirror.MirrorMaker', file]
  const child = spawn('java', [...JVM_FLAGS.split(' '), ...words], { stdio: 'ignore' })
  child.once(
    'exit',
    atWorst(() => child.kill('SIGKILL'))
  )
  return child
}
