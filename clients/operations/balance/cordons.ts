// Cordons the brokers that are being drained, so that they get no replicas of new topics. Each broker's previous
// cordoned.log.dirs is saved in moldau.balance.cordoned, so that a command on any machine can restore it.
import { readList } from '../../../broker/config/settings/setting.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { ALL_BROKERS, alterList, alterSettings, ofBroker, settingsOf } from '../requests/configs.ts'
import type { Requests } from '../requests/remote.ts'

const CORDONED = 'moldau.balance.cordoned'
const DIRECTORIES = 'cordoned.log.dirs'

/** Only a running broker can change its settings. */
async function runningBrokers(remote: Requests): Promise<readonly BrokerId[]> {
  const { brokers } = await remote.persist(() => remote.metadata([]))
  return brokers.map(each => each.nodeId)
}

/** Cordons the running brokers among `nodes`, and returns their ids. */
export async function cordon(remote: Requests, nodes: readonly BrokerId[]): Promise<readonly BrokerId[]> {
  const brokers = (await runningBrokers(remote)).filter(id => nodes.includes(id))
  for (const id of brokers) {
    const [[before] = []] = await settingsOf(remote, [ofBroker(id)], [DIRECTORIES])
    if (before?.value === '*') continue
    const entry = before?.isSetHere ? `${id}:${encodeURIComponent(before.value ?? '')}` : `${id}`
    await alterList(remote, ALL_BROKERS, CORDONED, 'append', [entry])
    await alterSettings(remote, ofBroker(id), [{ name: DIRECTORIES, value: '*' }], [])
  }
  return brokers
}

/** Restores the previous cordoned.log.dirs of each cordoned broker that is not in `drained`. A stopped broker stays in
 *  moldau.balance.cordoned, so that a later call can restore its setting. */
export async function endCordons(remote: Requests, drained: readonly BrokerId[]): Promise<void> {
  const [[stored] = []] = await settingsOf(remote, [ALL_BROKERS], [CORDONED])
  const entries = readList(stored?.value ?? '')
  if (entries.length === 0) return
  const running = await runningBrokers(remote)
  const left: string[] = []
  for (const entry of entries) {
    const [name, before] = entry.split(':')
    const id = Number(name)
    if (drained.includes(id)) continue
    if (!running.includes(id)) left.push(entry)
    else if (before === undefined) await alterSettings(remote, ofBroker(id), [], [DIRECTORIES])
    else await alterSettings(remote, ofBroker(id), [{ name: DIRECTORIES, value: decodeURIComponent(before) }], [])
  }
  if (left.length === 0) await alterSettings(remote, ALL_BROKERS, [], [CORDONED])
  else await alterSettings(remote, ALL_BROKERS, [{ name: CORDONED, value: left.join(',') }], [])
}
