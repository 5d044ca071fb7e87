// The topics and the settings that a group coordinator sees in tests.

import { loadConfig } from '../../../broker/config/config.ts'
import { type GroupConfigs, groupConfigOf } from '../../../broker/config/group-config.ts'
import type { Persister } from '../../../broker/coordination/share-persister.ts'
import type { Topic } from '../../../broker/groups/assigned/context.ts'
import type { Surroundings } from '../../../broker/groups/assigned/groups.ts'
import type { Uuid } from '../../../protocol/types.ts'

const DEFAULTS = loadConfig().config

export class TestSurroundings implements Surroundings {
  broker = DEFAULTS
  persister = {} as Persister
  readonly topics = {
    byName: new Map<string, Topic>(),
    byId: new Map<Uuid, Topic>(),
    isSoftDeleted: () => false,
    hasTakenOverName: () => false,
    version: 0,
    namesVersion: 0
  }
  /** Group settings. They apply to all groups. */
  readonly ofGroups = new Map<string, string>()
  readonly configOf: GroupConfigs = () => groupConfigOf(this.broker, this.ofGroups)

  configure(settings: Record<string, string | number>): void {
    this.broker = loadConfig({ set: Object.entries(settings).map(([key, value]) => `${key}=${value}`) }).config
  }

  /** Creates a topic, or changes the number of its partitions. With 0 partitions, deletes the topic. */
  setTopic(name: string, length: number): Uuid {
    const { topics } = this
    const bytes = Buffer.alloc(16)
    bytes.writeUInt32BE(++topics.version)
    topics.namesVersion++
    const topicId = topics.byName.get(name)?.topicId ?? bytes.toString('base64url')
    const topic = { name, topicId, partitions: { length } }
    topics.byName.set(name, topic)
    topics.byId.set(topicId, topic)
    if (length === 0) {
      topics.byName.delete(name)
      topics.byId.delete(topicId)
    }
    return topicId
  }
}
