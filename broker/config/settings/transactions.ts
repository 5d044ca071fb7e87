// Transactions and their coordinator. Names, types, defaults and bounds are Kafka's.
import { boolean, int, short } from './setting.ts'

export const transactionsSettings = {
  'add.partitions.to.txn.retry.backoff.max.ms': int(
    100,
    'How long the first write of a transaction waits for the markers of the previous transaction. After that, the producer has to retry the write.',
    { min: 0 }
  ),
  'add.partitions.to.txn.retry.backoff.ms': int(
    20,
    'The wait after the first failed attempt to add a partition to a transaction.',
    { min: 1, ignored: 'a write continues as soon as the markers of the previous transaction are written' }
  ),
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': int(
    10000,
    'How often timed-out transactions are aborted.',
    { min: 1 }
  ),
  'transaction.max.timeout.ms': int(900000, 'The longest transaction timeout that a producer may ask for.', {
    min: 1
  }),
  'transaction.partition.verification.enable': boolean(
    true,
    'Whether the broker checks that a partition belongs to a transaction before it writes records of the transaction (KIP-890).',
    { update: 'cluster-wide' }
  ),
  'transaction.remove.expired.transaction.cleanup.interval.ms': int(
    3600000,
    'How often expired transactional ids are removed.',
    { min: 1 }
  ),
  'transaction.state.log.load.buffer.size': int(
    5242880,
    'The number of bytes in one read while the coordinator loads its state.',
    { min: 1, ignored: 'the size of reads is chosen automatically' }
  ),
  'transaction.state.log.min.isr': int(
    2,
    'The min.insync.replicas of the transaction topic. Unless set, 1 below three replicas.',
    { min: 1 }
  ),
  'transaction.state.log.num.partitions': int(50, 'Partitions of the transaction topic.', { min: 1 }),
  'transaction.state.log.replication.factor': short(3, 'Replicas of the transaction topic.', { min: 1 }),
  'transaction.state.log.segment.bytes': int(104857600, 'Size of a segment of the transaction topic.', { min: 1 }),
  'transaction.two.phase.commit.enable': boolean(
    false,
    'Whether external coordinators may prepare transactions (KIP-939).',
    { ignored: 'two-phase commit needs version 6 of InitProducerId, which Kafka has not released' }
  ),
  'transactional.id.expiration.ms': int(604800000, 'A transactional id is removed if it is not used for this long.', {
    min: 1
  })
}
