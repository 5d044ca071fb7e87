// Completes the sources of settings as the start scripts of Kafka's container images do. Variables that name secrets,
// users or first voters count everywhere. Mounted files, volumes and default listeners count only in moldau's image,
// whose entry sets MOLDAU_IMAGE_DATA.
import { NodeFiles } from '../../../storage/files/files-node.ts'
import type { Environment } from '../sources/environment.ts'
import { gather, type Sources } from '../sources/sources.ts'
import { deriveFromBitnami } from './bitnami.ts'
import { type Disk, Draft } from './draft.ts'
import { deriveListeners } from './listeners.ts'
import { checkUnread, findMountedFiles, isBeforeVariables } from './mounted-files.ts'
import { deriveStores, withFileVariables } from './secrets.ts'
import { deriveDirectories } from './volumes.ts'
import { checkZooKeeper } from './zookeeper.ts'

export interface Completed {
  readonly sources: Sources
  readonly warnings: readonly string[]
}

/** Throws ERR_CONFIG. */
export async function completeSources(named: Sources, disk: Disk = new NodeFiles()): Promise<Completed> {
  const data = named.env?.MOLDAU_IMAGE_DATA
  const env = await withFileVariables(data ? withoutEmptyLists(named.env ?? {}) : (named.env ?? {}), disk)
  const { usual, others } = data ? await findMountedFiles(env, disk) : { usual: [], others: [] }
  const found = named.file === undefined ? usual[0] : undefined
  const ofFile = found && { file: found, isFileFound: true, isFileFirst: isBeforeVariables(found.path, env) }
  const sources = { ...named, env, ...ofFile }
  const gathered = gather(sources)
  const draft = new Draft(gathered.values, env)
  if (env.MOLDAU_IMAGE_HTTP_LISTENER) draft.fill('moldau.http.listener', env.MOLDAU_IMAGE_HTTP_LISTENER)
  deriveVoters(draft)
  if (data) {
    deriveListeners(draft)
    await deriveDirectories(draft, disk, data)
  }
  await checkZooKeeper(draft, gathered, disk)
  await deriveStores(draft, disk)
  await deriveFromBitnami(draft, disk)
  const { file } = sources
  // Whoever names a file has chosen among those beside it.
  for (const each of [...usual, ...(named.file === undefined ? others : [])]) {
    const advice =
      file === undefined ? `to read it, use the command: start ${each.path}` : `${file.path} is read instead`
    if (each.text !== file?.text) checkUnread(each, draft, advice)
  }
  const rest = Object.fromEntries(Object.entries(env).filter(([name]) => !draft.usedVariables.has(name)))
  return { sources: { ...sources, env: rest, derived: draft.derived }, warnings: draft.warnings }
}

/** The other images take an empty variable for a missing one. */
function withoutEmptyLists(env: Environment): Environment {
  const isEmptyList = (name: string): boolean =>
    /^KAFKA_(CFG_)?((ADVERTISED_)?LISTENERS|LOG_DIRS?)$/.test(name) && env[name]?.trim() === ''
  return Object.fromEntries(Object.entries(env).filter(([name]) => !isEmptyList(name)))
}

/** First voters without directory ids are static voters. With ids, ../../startup/format.ts writes them to the disk. */
function deriveVoters(draft: Draft): void {
  const key = 'moldau.initial.controllers'
  const voters = 'controller.quorum.voters'
  const servers = 'controller.quorum.bootstrap.servers'
  const first = draft.list(key)
  const origin = draft.originOf(key) ?? key
  if (draft.text(voters) !== '') {
    if (first.length > 0) draft.warnings.push(`${origin}: without effect, because ${voters} is set`)
  } else if (first.length > 0) {
    if (first.every(each => /@(\[.*\]|[^:]*):\d+$/.test(each))) draft.fill(voters, first.join(','), origin)
    else draft.fill(servers, first.map(each => each.replace(/^\d+@|:[\w-]{22}$/g, '')).join(','), origin)
  }
}
