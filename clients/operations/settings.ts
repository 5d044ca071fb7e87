// Checks names before settings are read or changed. A cluster accepts any name for a broker setting, because a plugin
// may read the setting. So a misspelled name would cause no error, and the setting would have no effect.

import { plainValue } from '../../broker/config/units.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { type Resource, settingsOf } from './requests/configs.ts'
import type { Remote } from './requests/remote.ts'
import { hintFor, topicsOf } from './requests/topics.ts'

/** Throws ERR_UNKNOWN_NAME for an unknown topic or broker. Groups may have settings before they exist. */
export async function checkResource(remote: Remote, { type, name }: Resource): Promise<void> {
  if (type === 'topic') await topicsOf(remote, [name])
  if (type !== 'broker' || name === '') return
  const { brokers } = await remote.any(describeCluster, { includeFencedBrokers: true })
  const ids = brokers.map(each => each.brokerId).sort((a, b) => a - b)
  if (ids.includes(Number(name))) return
  throw new MoldauError('ERR_UNKNOWN_NAME', `there is no broker ${name}; there are ${ids.join(', ')}`)
}

/** Throws ERR_UNKNOWN_NAME for a likely typo: an unknown name that is similar to the name of a known setting. */
export async function checkSettingNames(remote: Remote, of: Resource, names: readonly string[]): Promise<void> {
  const [settings = []] = await settingsOf(remote, [of.type === 'broker' ? await runningBroker(remote, of.name) : of])
  const known = settings.map(each => each.name)
  for (const name of names) {
    const hint = known.includes(name) ? '' : hintFor(name, known)
    if (hint !== '') throw new MoldauError('ERR_UNKNOWN_NAME', `there is no ${of.type} setting '${name}'${hint}`)
  }
}

/** Returns the broker `name` if it is running, and otherwise any running broker. Any broker can list the setting names,
 *  because all brokers know the same names. The only exceptions are names that were set for a single broker. */
export async function runningBroker(remote: Remote, name = ''): Promise<Resource> {
  const ids = (await remote.metadata([])).brokers.map(each => String(each.nodeId))
  return { type: 'broker', name: ids.includes(name) ? name : (ids[0] ?? '') }
}

/** New values by name. A value may have a unit, and null returns the setting to its default. */
export type SettingChanges = Readonly<Record<string, string | null>>

export function splitChanges(changes: SettingChanges): { set: { name: string; value: string }[]; unset: string[] } {
  const entries = Object.entries(changes)
  return {
    set: entries.flatMap(([name, value]) => (value === null ? [] : [{ name, value: plainValue(name, value) }])),
    unset: entries.filter(([, value]) => value === null).map(([name]) => name)
  }
}
