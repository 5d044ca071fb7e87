// The metadata log and its controllers. Names, types, defaults and bounds are Kafka's.
import { boolean, int, LATER, list, long, text } from './setting.ts'

export const quorumSettings = {
  'controller.quorum.voters': list(
    '',
    'The static voters as id@host:port. The list must be the same on every voter. From kraft.version 1 on, the metadata log lists the voters instead.'
  ),
  'controller.quorum.bootstrap.servers': list(
    '',
    'Controller listeners as host:port, at which this node asks for the leader of the metadata quorum.'
  ),
  'controller.quorum.election.timeout.ms': int(
    1000,
    'How long a candidate waits for votes before it starts another election.',
    {
      min: 0
    }
  ),
  'controller.quorum.fetch.timeout.ms': int(
    2000,
    'A voter starts an election if the leader does not respond for this long.',
    { min: 0 }
  ),
  'controller.quorum.election.backoff.max.ms': int(1000, 'The longest pause between two elections.', {
    min: 0
  }),
  'controller.quorum.append.linger.ms': int(25, 'How long the leader collects records before it writes them.', {
    min: 0,
    ignored: 'records are written without a delay'
  }),
  'controller.quorum.request.timeout.ms': int(2000, 'Timeout of requests between controllers.', {
    min: 0
  }),
  'controller.quorum.retry.backoff.ms': int(20, 'The pause before a failed request is retried.', {
    min: 0,
    ignored: "the pause is 20 ms, Kafka's default, and grows with each failure"
  }),
  'moldau.initial.controllers': list(
    '',
    'The first voters of a new cluster without controller.quorum.voters, the same on all nodes: id@host:port, or id@host:port:directory-id for kraft.version 1. The variable KAFKA_INITIAL_CONTROLLERS sets it too.'
  ),
  'controller.quorum.auto.join.enable': boolean(
    false,
    'Whether a new controller adds itself to the voters. Needs kraft.version 1. Unless this is explicitly false, voters with new disks rejoin, and a single node grows to three voters.'
  ),
  'controller.quorum.fetch.max.bytes': int(
    1048576,
    'The maximum size of the metadata records in one fetch, in bytes.',
    {
      min: 1
    }
  ),
  'controller.quorum.fetch.snapshot.max.bytes': int(
    1048576,
    'The maximum number of bytes of a snapshot in one fetch.',
    {
      min: 1
    }
  ),
  'controller.performance.sample.period.ms': long(
    60000,
    'How often slow controller events are summarised in the log.',
    {
      min: 100,
      internal: true,
      ignored: LATER.metrics
    }
  ),
  'controller.performance.always.log.threshold.ms': long(
    2000,
    'A controller event is logged if it takes longer than this.',
    {
      min: 0,
      internal: true,
      ignored: LATER.metrics
    }
  ),
  'metadata.log.dir': text(null, 'The directory of the metadata log; default: the data directory.'),
  'metadata.log.max.record.bytes.between.snapshots': long(
    20971520,
    'A snapshot is written after this many bytes of metadata records.',
    { min: 1 }
  ),
  'metadata.log.max.snapshot.interval.ms': long(
    3600000,
    'The maximum time between two snapshots if there are new records; 0: no limit.',
    { min: 0 }
  ),
  'metadata.log.segment.bytes': int(1073741824, 'The maximum size of a segment of the metadata log.', { min: 8388608 }),
  'metadata.log.segment.ms': long(
    604800000,
    'A new segment of the metadata log is rolled when the current one reaches this age.'
  ),
  'metadata.max.idle.interval.ms': int(
    500,
    'How often the controller writes a no-op record while a node runs Apache Kafka; 0: never.',
    { min: 0 }
  ),
  'metadata.max.retention.bytes': long(104857600, 'The maximum size of the metadata log and its snapshots.', {
    ignored: 'metadata records are deleted once they are covered by a snapshot'
  }),
  'metadata.max.retention.ms': long(604800000, 'How long the metadata log and its snapshots are kept.', {
    ignored: 'metadata records are deleted once they are covered by a snapshot'
  }),
  'internal.metadata.log.segment.bytes': int(
    null,
    'Replaces metadata.log.segment.bytes in tests that need very small segments.',
    { internal: true }
  ),
  'internal.metadata.max.batch.size.in.bytes': int(
    8388608,
    'The maximum size of a batch of metadata records, in bytes.',
    {
      internal: true,
      ignored: 'the limit is always 8 MiB'
    }
  ),
  'internal.metadata.delete.delay.millis': long(
    60000,
    'How long a deleted file of the metadata log stays on the disk.',
    {
      internal: true,
      ignored: 'log.segment.delete.delay.ms applies to all logs'
    }
  )
}
