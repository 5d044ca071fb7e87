// The topics of transactions and share groups get a min.insync.replicas of their own when they are created, capped at
// their number of replicas. Once they have more replicas, that cap would let one disk lose acknowledged state.
import { SHARE_GROUP_STATE, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { alterSettings, ofTopic, settingsOf } from '../requests/configs.ts'
import type { Remote } from '../requests/remote.ts'
import { topicsOf } from '../requests/topics.ts'
import { runningBroker } from '../settings.ts'

const MINIMUM = 'min.insync.replicas'
const BROKER_SETTINGS = new Map([
  [TRANSACTION_STATE, 'transaction.state.log.min.isr'],
  [SHARE_GROUP_STATE, 'share.coordinator.state.topic.min.isr']
])

/** Raises the minimum to the broker's setting, as far as the topic still survives the loss of one replica. Returns a
 *  line for each change. */
export async function raiseMinimumOfStateTopics(remote: Remote): Promise<readonly string[]> {
  const lines: string[] = []
  for (const { name, partitions } of await topicsOf(remote, null)) {
    const setting = BROKER_SETTINGS.get(name)
    if (setting === undefined) continue
    const [[wanted] = []] = await settingsOf(remote, [await runningBroker(remote)], [setting])
    const [[current] = []] = await settingsOf(remote, [ofTopic(name)], [MINIMUM])
    const value = Math.min(Number(wanted?.value), ...partitions.map(each => each.replicas.length - 1))
    if (!(value > Number(current?.value))) continue
    await alterSettings(remote, ofTopic(name), [{ name: MINIMUM, value: `${value}` }], [])
    lines.push(`set ${MINIMUM}=${value} for ${name}`)
  }
  return lines
}
