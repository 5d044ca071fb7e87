// Applies a file of `moldau apply` to a local cluster. The file may describe a production cluster, so what a local one
// cannot have is reduced or skipped, and reported.
import { existsSync } from 'node:fs'
import { settingRefusal } from '../../broker/config/settings/table.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { readDeclared } from '../commands/apply-file.ts'
import { type Report, runPlan } from '../operations/apply/plan.ts'
import { type Declared, stepsOf } from '../operations/apply/steps.ts'
import { changesOf } from '../operations/apply/topics.ts'
import type { WantedTopic } from '../operations/apply/wanted.ts'
import { plural } from '../operations/quantities.ts'
import { settingsOf } from '../operations/requests/configs.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { topicsOf } from '../operations/requests/topics.ts'
import { runningBroker } from '../operations/settings.ts'

interface Target {
  readonly brokers: number
  /** The user whose password the launcher has given to its clients. */
  readonly administrator?: string | undefined
}

interface Facts extends Target {
  readonly hasAuthorizer: boolean
  readonly hasStore: boolean
  /** Of the existing topics, by name. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

export type LocalApply = (remote: Remote, target: Target, report: Report) => Promise<void>

const AUTHORIZER = 'authorizer.class.name'
const STORE = 'moldau.remote.store'
const TIERED = 'remote.storage.enable'

/** Reads and validates the file, for which no broker has to run. Throws ERR_CONFIG. */
export function prepareApply(path: string, title: string): LocalApply {
  const skipped: string[] = []
  const declared = readDeclared(path, title, (name, passwordFile) => {
    if (existsSync(passwordFile)) return true
    skipped.push(`skipped the user ${name}: there is no file ${passwordFile}`)
    return false
  })
  for (const topic of declared.topics ?? []) {
    for (const { name, value } of changesOf(topic).set) {
      const refusal = settingRefusal('topic', name, value)
      if (refusal !== null) throw new MoldauError('ERR_CONFIG', `${path}: topic ${topic.name}: ${refusal}`)
    }
  }
  return async (remote, target, report) => {
    for (const line of skipped) report(line)
    const local = fitted(declared, await factsOf(remote, target), report)
    for (const plan of stepsOf(local)) await remote.persist(async () => runPlan(await plan(remote), report))
  }
}

async function factsOf(remote: Remote, target: Target): Promise<Facts> {
  const [settings = []] = await settingsOf(remote, [await runningBroker(remote)], [AUTHORIZER, STORE])
  const given = settings.filter(each => each.source !== 'default' && each.value !== '').map(each => each.name)
  const partitionCounts = new Map((await topicsOf(remote, null)).map(each => [each.name, each.partitions.length]))
  return { ...target, hasAuthorizer: given.includes(AUTHORIZER), hasStore: given.includes(STORE), partitionCounts }
}

function fitted({ brokers, voters, acls, logins, topics = [] }: Declared, facts: Facts, report: Report): Declared {
  const { administrator, hasAuthorizer } = facts
  if (brokers || voters) report('skipped the brokers and voters: a local cluster has its own nodes')
  if (acls?.length && !hasAuthorizer) report('skipped the ACLs: this cluster checks no permissions')
  const others = logins?.filter(each => each.name !== administrator)
  if (others?.length !== logins?.length) report(`skipped the user ${administrator}: it keeps its local password`)
  return {
    acls: hasAuthorizer ? acls : undefined,
    logins: others,
    topics: topics.map(each => fittedTopic(each, facts, report))
  }
}

function fittedTopic(wanted: WantedTopic, { brokers, hasStore, partitionCounts }: Facts, report: Report): WantedTopic {
  const topic = { ...wanted, settings: { ...wanted.settings } }
  const { name, replicas, partitions } = wanted
  if (replicas !== undefined && replicas > brokers) {
    topic.replicas = brokers
    report(`limited topic ${name} to ${plural(brokers, 'replica')} instead of ${replicas}`)
  }
  const present = partitionCounts.get(name) ?? 0
  if (partitions !== undefined && partitions < present) {
    topic.partitions = present
    report(`kept the ${present} partitions of topic ${name}: their number cannot go down to ${partitions}`)
  }
  if (!hasStore && /true/i.test(String(topic.settings[TIERED]))) {
    delete topic.settings[TIERED]
    report(`skipped ${TIERED} of topic ${name}: this cluster has no object store`)
  }
  return topic
}
