// Kafka's tools change the voters of a moldau cluster. In the full test run, Apache Kafka and moldau also use each
// other's directories at kraft.version 1.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import type { ToolName, Tools } from '../../../scripts/kafka/tools.ts'
import { moldau, RoleNodes } from '../../cluster/role-nodes.ts'
import { checkHealth } from '../frame/health.ts'
import { type Checks, type Suite, until } from '../frame/suite.ts'
import { dump, filesOf } from '../java/files.ts'
import { noTools } from '../java/tools.ts'

const CLUSTER_ID = 'dm90ZXJzLWNsdXN0ZXItMQ'
const SNAPSHOTS = 'metadata.log.max.record.bytes.between.snapshots=1'
const LONG = { limitMs: 120_000 }

export const voters: Suite = {
  name: 'voters',
  settings: {},
  async run({ tools, kind, scratch, fast }, checks) {
    if (tools === undefined) return checks.skip('all', noTools)
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own nodes')
    for (const part of fast ? [checkTools] : [checkTools, checkDirectories]) {
      const nodes = await RoleNodes.in(join(scratch, part.name))
      await part(nodes, tools, checks).finally(() => nodes.killAll())
    }
  }
}

async function checkTools(nodes: RoleNodes, tools: Tools, checks: Checks): Promise<void> {
  const ids = [1, 2, 3, 4]
  const configure = (id: number, bootstrap: readonly number[]): void =>
    nodes.configure(
      id,
      id === 4 ? 'broker' : 'controller',
      bootstrap,
      SNAPSHOTS,
      'controller.quorum.auto.join.enable=false',
      `moldau.http.listener=${nodes.address(id, 'http')}`
    )
  // Node 1 starts the cluster alone, and names the other controllers before they come.
  configure(1, [1])
  await nodes.start(1)
  await nodes.end(1, 'SIGTERM')
  for (const id of ids) configure(id, [1, 2, 3])
  await Promise.all(ids.map(id => nodes.start(id)))
  const broker = `--bootstrap-server ${nodes.address(4, 'broker')}`
  const controller = `--bootstrap-controller ${nodes.address(2, 'controller')}`
  const call = (tool: ToolName, words: string) => tools.ok(tool, words.split(' '))
  const quorum = (words: string) => call('kafka-metadata-quorum', words)
  await checks.check('kafka-features raises kraft.version, and cannot lower it', async () => {
    await call('kafka-features', `${controller} upgrade --feature kraft.version=1 --dry-run`)
    assert.match(await call('kafka-features', `${broker} describe`), /kraft.version.*FinalizedVersionLevel: 0/)
    await call('kafka-features', `${controller} upgrade --feature kraft.version=1`)
    assert.match(await call('kafka-features', `${broker} describe`), /kraft.version.*FinalizedVersionLevel: 1/)
    await assert.rejects(
      call('kafka-features', `${broker} downgrade --feature kraft.version=0`),
      /cannot be downgraded/
    )
  })
  await checks.check('kafka-metadata-quorum adds controllers through a broker and through a controller', async () => {
    await quorum(`${broker} --command-config ${nodes.file(2)} add-controller`)
    await quorum(`${controller} --command-config ${nodes.file(3)} add-controller`)
    await assert.rejects(quorum(`${broker} --command-config ${nodes.file(3)} add-controller`), /DuplicateVoter/)
    assert.match(await quorum(`${controller} describe --status`), /CurrentVoters:(.*"directoryId".*CONTROLLER:){3}/)
    assert.match(await quorum(`${broker} describe --replication`), /Leader.*Follower.*Follower.*Observer/s)
  })
  // The next check leaves an even number of voters and a registered node that is down.
  const httpAddresses = ids.map(id => nodes.address(id, 'http'))
  await checkHealth({ bootstrap: nodes.address(4, 'broker'), httpAddresses }, nodes.home, checks)
  await checks.check('kafka-metadata-quorum removes the leader', async () => {
    const directoryId = /directory.id=(.*)/.exec(readFileSync(join(nodes.directory(1), 'meta.properties'), 'utf8'))?.[1]
    await quorum(`${broker} remove-controller --controller-id 1 --controller-directory-id=${directoryId}`)
    await nodes.end(1, 'SIGKILL')
    assert.match(await quorum(`${broker} describe --status`), /LeaderId:\s+[23]/)
  })
  await checks.check('kafka-dump-log reads the voters in the log and in a snapshot', async () => {
    for (const ending of ['.log', '.checkpoint']) {
      const files = filesOf(join(nodes.directory(1), '__cluster_metadata-0'), ending)
      assert.match(await dump(tools, files, '--cluster-metadata-decoder'), /KRaftVersion.*KRaftVoters/s)
    }
  })
}

/** The controllers 1 and 2 are the initial voters, so a metadata record is committed only if both controllers have the
 *  record. Node 3 is a broker. */
async function checkDirectories(nodes: RoleNodes, tools: Tools, checks: Checks): Promise<void> {
  const ids = [1, 2, 3]
  for (const id of ids) nodes.configure(id, id === 3 ? 'broker' : 'controller', [1, 2], SNAPSHOTS)
  const list = [1, 2].map(id => `${id}@${nodes.address(id, 'controller')}:${String(id).repeat(21)}A`).join()
  const format = (id: number) => ['format', '-t', CLUSTER_ID, '-c', nodes.file(id), '--initial-controllers', list]
  const topic = (...words: string[]) => moldau('topic', ...words, '-b', nodes.address(3, 'broker'))
  await checks.check(
    'moldau starts a cluster on one directory that Kafka has formatted and one of its own',
    async () => {
      assert.equal((await run(tools.program, ['kafka.tools.StorageTool', ...format(1)])).code, 0)
      assert.match(await moldau(...format(2)), /^formatted/)
      await Promise.all(ids.map(id => nodes.start(id)))
      assert.match(await topic('create', 'first'), /^created/)
    },
    LONG
  )
  await checks.check(
    'Apache Kafka continues with the directory of a voter',
    async () => {
      await nodes.end(2, 'SIGTERM')
      await nodes.start(2, { kafka: tools.program, ready: /^/ })
      await until(
        'a topic is created',
        100_000,
        async () => /^created|exists/.exec(await topic('create', 'second'))?.[0]
      )
    },
    LONG
  )
  await checks.check(
    'moldau takes the directory back',
    async () => {
      await nodes.end(2, 'SIGTERM')
      await nodes.start(2)
      assert.match(await topic('create', 'third'), /^created/)
      assert.match(await topic('list'), /first.*second.*third/s)
    },
    LONG
  )
}
