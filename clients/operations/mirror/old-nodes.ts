// What a mirror cannot do during an upgrade from 0.3.0. Commands check it too, because such a broker ignores new fields.
import { oldNodeRefusal } from '../../../protocol/calls/mirror.ts'
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { type MirrorCluster, surveyMirrors } from './requests.ts'
import { reportsOf, type Survey } from './status.ts'

export function checkUpgraded(survey: Survey, name: string, what: string): void {
  const node = oldNodeIn(survey, name)
  if (node !== undefined) throw new MoldauError('ERR_UNSUPPORTED_VERSION', oldNodeRefusal(node, what))
}

export async function requireUpgraded(cluster: MirrorCluster, name: string, what: string): Promise<void> {
  checkUpgraded(await surveyMirrors(cluster, { action: 'status', name: null, topics: [] }), name, what)
}

/** For the promotion of a whole mirror, which must stay possible. */
export function upgradeWarnings(survey: Survey, { name, settings }: Mirror, isForced: boolean): string[] {
  const node = oldNodeIn(survey, name)
  if (node === undefined) return []
  if (!isForced) return [`${node} runs 0.3.0, so the topics cannot be reversed without copying them again`]
  const remedy =
    'before you register one, finish the upgrade and set moldau.schema.registry.failover.ms to the current time in epoch milliseconds'
  return settings.copiesSchemas ? [`${node} runs 0.3.0, so a new schema may get the id of a lost one; ${remedy}`] : []
}

function oldNodeIn(survey: Survey, name: string): string | undefined {
  return reportsOf(survey, name).flatMap(({ nodeId, oldNode = `broker ${nodeId}` }) => oldNode ?? [])[0]
}
