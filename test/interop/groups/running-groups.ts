// Groups of kafkajs, Java and librdkafka consumers that read all the time, while `moldau group seek` moves them and
// `moldau consume` joins them.

import type { Suite } from '../frame/suite.ts'
import { checkSeeks } from './group-seek.ts'
import { checkSharedGroups } from './shared-group.ts'

export const runningGroups: Suite = {
  name: 'running-groups',
  // The members of a group start within a second. With this delay, one rebalance is enough.
  settings: {
    'group.initial.rebalance.delay.ms': '1000',
    'offsets.topic.num.partitions': '5',
    // A member learns of a seek from its next heartbeat. This is the default interval of classic members.
    'group.consumer.min.heartbeat.interval.ms': '3000',
    'group.consumer.heartbeat.interval.ms': '3000'
  },
  async run(target, checks) {
    await checkSeeks(target, checks)
    if (!target.fast) await checkSharedGroups(target, checks)
  }
}
