// Three nodes of moldau mirror Apache Kafka under load, while brokers of both clusters are killed. Then the mirror is
// promoted and the clients move. The fast run has only the first source.
import { join } from 'node:path'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { classPathOf, type JavaProgram } from '../../../scripts/kafka/downloads.ts'
import { kafkaJars } from '../../../scripts/kafka/java-program.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { notBuilt } from '../../missing-tools.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'
import { transactionSettings } from '../transactions/transactions.ts'
import * as following from './following.ts'
import { Load } from './load.ts'
import { type AtSource, checkReads, checkWrites, compareLogs, moveClients } from './promotion.ts'
import { type Scene, tryMirrorCommand, untilCopied } from './scene.ts'
import { Source, type SourceKind } from './source.ts'
import { checkStandby } from './standby.ts'
import { checkThrottledMove } from './throttled.ts'

interface Variant extends Pick<SourceKind, 'isSecured' | 'nodes'> {
  readonly title: string
  /** An old version, which runs with ZooKeeper. Without it, the version of Kafka's tools runs with KRaft. */
  readonly old?: JavaProgram
}

const VARIANTS: readonly Variant[] = [
  { title: 'Kafka 4 with SASL_SSL', isSecured: true, nodes: 1 },
  { title: 'Kafka 4 on three nodes', isSecured: false, nodes: 3 },
  { title: 'Kafka 3.6 with ZooKeeper', old: 'kafka-3.6', isSecured: false, nodes: 1 },
  { title: 'Kafka 2.8 with ZooKeeper and SASL_SSL', old: 'kafka-2.8', isSecured: true, nodes: 1 }
]
const SHORT_SESSION_MS = 8000
const LONG = { limitMs: 600_000 }

export const mirror: Suite = {
  name: 'mirror',
  settings: {
    ...transactionSettings,
    'offsets.topic.num.partitions': '3',
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'moldau.mirror.refresh.interval.ms': '500',
    'super.users': 'User:ANONYMOUS',
    'auto.create.topics.enable': 'false'
  },
  nodes: 3,
  async run(target, checks) {
    const { tools, kind, fast } = target
    if (kind !== 'moldau') return
    if (tools === undefined) return checks.skip('all', noTools)
    for (const [index, variant] of VARIANTS.slice(0, fast ? 1 : undefined).entries()) {
      if (!checks.wants(variant.title)) continue
      const classPath = variant.old === undefined ? await kafkaJars(tools) : classPathOf(variant.old)
      if (classPath === undefined) {
        checks.skip(variant.title, notBuilt('old-kafka'))
        continue
      }
      const name = `${target.tag}-${index}`
      const kind = { ...variant, classPath, hasZooKeeper: variant.old !== undefined }
      await withScene({ target, tools, name }, kind, scene => play(scene, variant, checks))
    }
  }
}

async function withScene(
  given: { target: Target; tools: Tools; name: string },
  kind: SourceKind,
  use: (scene: Scene) => Promise<void>
): Promise<void> {
  const { target, tools, name } = given
  const prefix = `${name}-`
  const source = await Source.prepare(kind, join(target.scratch, name))
  const load = new Load(await kafkaJars(tools), prefix)
  try {
    await source.start()
    await following.createLoadedTopics(source, prefix)
    load.startProducers(source.bootstrap)
    const [from] = await Promise.all([
      source.admit(tools, name),
      load.startConsumers(source.bootstrap, SHORT_SESSION_MS)
    ])
    await use({ ...given, source, load, prefix, from })
  } finally {
    load.end()
    await source.kill()
  }
}

/** Each step builds on the earlier ones, so the first failure ends the play. */
async function play(scene: Scene, { title, nodes }: Variant, checks: Checks): Promise<void> {
  let atSource: AtSource
  const steps: Record<string, (scene: Scene) => Promise<unknown>> = {
    'the source has gaps and a deleted beginning': following.makeHistory,
    'a new mirror catches up under load': following.createMirror,
    'a mirrored topic refuses writes': following.checkRefusal,
    "a new topic, partition, setting, start, group's offset and ACL follow": following.checkChanges,
    'a topic that was deleted and made again stops, until its copy is deleted': following.checkRecreation,
    'brokers of the target are killed': killTargets,
    'brokers of the source are killed': () => killSources(scene, nodes),
    'the mirror is promoted, and the clients move': async () => {
      atSource = await moveClients(scene)
    },
    'idempotent and transactional producers and an exactly-once copy lose and double nothing': () =>
      checkWrites(scene, atSource),
    'groups of Java and kafkajs continue at the next record': () => checkReads(scene, atSource),
    'both clusters have the same records at the same offsets': compareLogs,
    'under a quota, compacted topics with transactions are verified and promoted one by one': checkThrottledMove,
    'the source is lost with an open transaction, and a standby is promoted at once': checkStandby
  }
  for (const [name, step] of Object.entries(steps)) {
    if (await checks.check(`${title}: ${name}`, () => step(scene), LONG)) continue
    console.log((await tryMirrorCommand(scene, 'status', scene.name, '--partitions')).stdout)
    return
  }
}

async function untilNewRecordsArrive(scene: Scene): Promise<void> {
  await scene.load.untilWritten()
  await untilCopied(
    scene,
    following.LOADED_TOPICS.map(name => scene.prefix + name)
  )
}

/** The first broker follows the source's topics, besides its partitions. */
async function killTargets(scene: Scene): Promise<void> {
  const { nodes, fast } = scene.target
  for (const node of nodes.slice(0, fast ? 1 : undefined)) {
    await node.kill()
    await untilNewRecordsArrive(scene)
    await node.start()
  }
}

async function killSources(scene: Scene, nodes: number): Promise<void> {
  for (let index = 0; index < nodes; index++) {
    await scene.source.crash(index)
    await untilNewRecordsArrive(scene)
  }
}
