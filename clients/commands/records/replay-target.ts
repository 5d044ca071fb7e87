// --into-profile and --translate of `replay`: connects to the target cluster, and plans and shows the translation of
// schema ids.
import { type Command, Option } from 'commander'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { plural } from '../../operations/quantities.ts'
import { Filter } from '../../operations/records/filter/filter.ts'
import { matcherFor } from '../../operations/replay-plan.ts'
import { readSpans, type Span } from '../../operations/requests/reader.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type OutsideRegistry, REGISTRY_URL, registryAt } from '../../operations/schemas/by-url.ts'
import { RegistryClient } from '../../operations/schemas/client.ts'
import { RecordDecoder, SIDES } from '../../operations/schemas/decoder.ts'
import { idText } from '../../operations/schemas/record-schemas.ts'
import { registryOf } from '../../operations/schemas/through-broker.ts'
import { Translation } from '../../operations/schemas/translation.ts'
import { type Use, UsedSchemas } from '../../operations/schemas/used-schemas.ts'
import { clusterText, connectionOf, SERVERS, withAnyBroker } from '../base/connection-flags.ts'
import { note, tableText } from '../base/print.ts'
import { Progress, progressText } from '../base/progress.ts'
import { outsideRegistry, type RegistryFlags } from '../base/registry-flags.ts'

const DECLARED_SIDES = { auto: null, keys: ['key'], values: ['value'], both: SIDES, none: [] } as const

export interface TargetFlags extends RegistryFlags {
  readonly into: string
  readonly intoProfile?: string
  readonly translate?: keyof typeof DECLARED_SIDES
  readonly filter?: readonly string[]
}

export interface Clusters {
  readonly source: Remote
  /** The same object as `source` without --into-profile. */
  readonly target: Remote
  /** What follows the name of the target topic in a message. */
  readonly where: string
}

export function withTargetFlags(command: Command): Command {
  const translate = new Option(
    '--translate <WHAT>',
    'with --into-profile: whose schema ids to translate (default: auto)'
  )
  return command
    .option('--into-profile <PROFILE>', 'write to the cluster of this profile')
    .addOption(translate.choices(Object.keys(DECLARED_SIDES)))
}

export async function withClusters(flags: TargetFlags, action: (clusters: Clusters) => Promise<void>): Promise<void> {
  const profile = flags.intoProfile
  if (profile === undefined) {
    if (flags.translate !== undefined) throw new MoldauError('ERR_USAGE', '--translate needs --into-profile')
    return await withAnyBroker(flags, source => action({ source, target: source, where: '' }))
  }
  // `withAnyBroker` would take the address from the environment, which describes the source.
  if (!connectionOf({ profile }).properties.has(SERVERS)) {
    throw new MoldauError('ERR_CONFIG', `profile ${profile} has no ${SERVERS}`)
  }
  await withAnyBroker(flags, source =>
    withAnyBroker({ profile }, target => action({ source, target, where: ` on ${clusterText(target, { profile })}` }))
  )
}

/** Null stands for the registry of the profile's brokers. Flags and variables describe the source, and do not count. */
async function registryOfProfile(profile: string): Promise<OutsideRegistry | null> {
  const { properties } = connectionOf({ profile })
  return properties.get(REGISTRY_URL) ? await registryAt(properties, `profile ${profile}`) : null
}

/** Reads the ranges, so that every schema is known before the first copy is written. Null if ids stay as they are, or
 *  if the signal was aborted. */
export async function planTranslation(
  { source, target }: Clusters,
  topic: string,
  ranges: readonly Span[],
  flags: TargetFlags,
  signal: AbortSignal
): Promise<Translation | null> {
  const { into, intoProfile, translate = 'auto' } = flags
  if (intoProfile === undefined || translate === 'none') return null
  const ofSource = await outsideRegistry(flags)
  const ofTarget = await registryOfProfile(intoProfile)
  if (ofSource !== null && ofSource.name === ofTarget?.name) return null
  const registries = {
    source: new RegistryClient(ofSource?.call ?? registryOf(source)),
    target: new RegistryClient(ofTarget?.call ?? registryOf(target))
  }
  const used = new UsedSchemas(registries, topic, into, DECLARED_SIDES[translate])
  // A filter counts the records that it sees, so this pass has its own.
  const search = { filter: new Filter(flags.filter ?? []), decoder: new RecordDecoder(registries.source) }
  let count = 0
  const progress = new Progress(seconds => `looking for schemas: ${progressText(count, null, seconds)}`)
  try {
    try {
      for await (const read of readSpans(source, ranges, { signal })) {
        for (const record of read.records.filter(await matcherFor(search, read))) {
          if (!signal.aborted) await used.add(record)
        }
        count += read.records.length
      }
    } finally {
      progress.stop()
    }
    if (signal.aborted) return null
    noteUnexplained(used.conclude())
    return await Translation.plan(registries, used, topic, into)
  } catch (error) {
    if (!isFailure(error)) throw error
    const url =
      error.code === 'ERR_NO_REGISTRY' ? `; a separate registry needs ${REGISTRY_URL} in profile ${intoProfile}` : ''
    const advice = `nothing was copied (--translate none copies all bytes unchanged, and --translate values the keys)`
    throw new MoldauError(error.code, `${error.message}${url}; ${advice}`, { cause: error })
  }
}

function noteUnexplained(uses: readonly Use[]): void {
  for (const side of SIDES) {
    const left = uses.filter(each => each.side === side && each.evidence !== 'certain' && each.unexplained > 0)
    if (left[0] === undefined) continue
    const count = left.reduce((sum, each) => sum + each.unexplained, 0)
    const why = `the source has no matching schema for what looks like the ${idText(left[0].schemaId)}`
    note(`moldau: ${plural(count, side)} will be copied unchanged: ${why}${left.length > 1 ? ' and others' : ''}`)
  }
}

export function schemasJson(translation: Translation | null) {
  return (translation?.schemas ?? []).map(({ subject, body, sourceId, inTarget, status }) => {
    return { subject, type: body.schemaType, sourceId, targetId: inTarget?.id ?? null, status }
  })
}

export function schemasText(translation: Translation | null): string {
  const rows = schemasJson(translation).map(each => [
    each.subject,
    each.type,
    each.sourceId,
    each.targetId,
    each.status
  ])
  return rows.length === 0 ? '' : `\n${tableText(['SUBJECT', 'TYPE', 'SOURCE ID', 'TARGET ID', 'STATUS'], rows)}`
}
