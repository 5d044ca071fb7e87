// Quotas: the samples from which rates are computed. Names, types, defaults and bounds are Kafka's.
import { ignoredRows, int } from './setting.ts'

const ofReplication = ignoredRows('replication throttles do not use sampled rates', {
  'alter.log.dirs.replication.quota.window.num': int(
    11,
    'The number of samples from which the rate of moves between directories is computed.',
    {
      min: 1
    }
  ),
  'replication.quota.window.num': int(11, 'The number of samples from which the replication rate is computed.', {
    min: 1
  })
})

export const quotasSettings = {
  'alter.log.dirs.replication.quota.window.size.seconds': int(
    1,
    'After a pause, throttled moves between directories may copy a burst of up to this many seconds of their quota.',
    { min: 1 }
  ),
  'controller.quota.window.num': int(
    11,
    'The number of samples from which the rate of controller mutations is computed.',
    { min: 1 }
  ),
  'controller.quota.window.size.seconds': int(1, 'The time span of one sample of the rate of controller mutations.', {
    min: 1
  }),
  'quota.window.num': int(11, 'The number of samples from which the rates of clients are computed.', { min: 1 }),
  'quota.window.size.seconds': int(1, 'The time span of one sample of the rates of clients.', { min: 1 }),
  'replication.quota.window.size.seconds': int(
    1,
    'After a pause, throttled replicas may receive a burst of up to this many seconds of their quota.',
    { min: 1 }
  ),
  ...ofReplication
}
