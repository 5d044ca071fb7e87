// The connection of the mirror commands to the cluster that has the mirror. `create` and `update` use --config for the
// source, so all of them have another flag for this cluster's file.
import type { Command } from 'commander'
import { matcherOfList, patternsIn } from '../../../broker/features/mirror/patterns.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { mirrorCluster, surveyMirrors } from '../../operations/mirror/requests.ts'
import { type MirrorStatus, statusesOf } from '../../operations/mirror/status.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { hintFor } from '../../operations/requests/topics.ts'
import {
  type ClientProperties,
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'

export interface TargetFlags extends ConnectionFlags, OutputFlags {
  readonly targetConfig?: string
}

export function withTarget(command: Command): Command {
  return withOutput(withConnection(command)).option(
    '--target-config <FILE>',
    'a Kafka client properties file for the target cluster, which runs the mirror'
  )
}

export function targetOf({ config, targetConfig, ...flags }: TargetFlags): ConnectionFlags {
  if (config !== undefined && targetConfig !== undefined)
    throw new MoldauError('ERR_USAGE', "--config is the source's file only in 'create' and 'update'; leave it out here")
  const file = targetConfig ?? config
  return { ...flags, ...(file !== undefined && { config: file }) }
}

export function withTargetRemote<T>(
  flags: TargetFlags,
  action: (remote: Remote, properties: ClientProperties) => Promise<T>,
  limits: { readonly requestTimeoutMs?: number } = {}
): Promise<T> {
  return withRemote(targetOf(flags), action, { ...limits, securityOrigin: '--target-config FILE' })
}

export async function allMirrors(remote: Remote): Promise<MirrorStatus[]> {
  return statusesOf(await surveyMirrors(mirrorCluster(remote)))
}

export async function mirrorNamed(remote: Remote, name: string): Promise<MirrorStatus> {
  const all = await allMirrors(remote)
  const found = all.find(each => each.mirror.name === name)
  if (found !== undefined) return found
  const names = all.map(each => each.mirror.name)
  throw new MoldauError('ERR_UNKNOWN_NAME', `there is no mirror '${name}'${hintFor(name, names)}`)
}

export function withTopics(command: Command): Command {
  const added = (text: string, earlier: string | undefined): string => (earlier ? `${earlier},${text}` : text)
  return command.option('--topics <PATTERN>', 'only these of the mirrored topics', added)
}

/** The mirrored topics that match; undefined without patterns. Throws if one of the patterns matches none. */
export async function chosenTopics(
  remote: Remote,
  name: string,
  patterns: string | undefined
): Promise<string[] | undefined> {
  const names = (await mirrorNamed(remote, name)).topics.map(each => each.name)
  if (patterns === undefined) return undefined
  const items = patternsIn(patterns)
  if (items.length === 0) throw new MoldauError('ERR_USAGE', '--topics is empty')
  const unused = items.find(each => !names.some(matcherOfList(each)))
  if (unused !== undefined)
    throw new MoldauError('ERR_UNKNOWN_NAME', `mirror ${name} has no topic '${unused}'${hintFor(unused, names)}`)
  return names.filter(matcherOfList(patterns))
}
