// Turns an open cluster into one with TLS, logins and ACLs in three rolling restarts, while kafkajs produces and
// consumes. No acknowledged record is lost. The steps are those of docs/running/secure-running-cluster.md.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { Partitioners } from 'kafkajs'
import { isFree } from '../../../clients/launch/processes/free-ports.ts'
import { checkCopies, checkPartition } from '../../../scripts/soak/check.ts'
import { GROUP, TOPIC } from '../../../scripts/soak/load.ts'
import { eventually } from '../../harness/waiting.ts'
import { checkHealth } from '../frame/health.ts'
import { read } from '../frame/kafkajs-client.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { Application } from './securing-load.ts'
import { addSecuredListeners, removeOpenListeners, useSecuredListeners } from './securing-settings.ts'
import { PARTITIONS, Stage, WAIT_LIMIT_MS } from './securing-stage.ts'

const STEP_LIMIT_MS = 120_000

export const securing: Suite = {
  name: 'securing',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
    const stage = await Stage.create(scratch)
    await stage.makeCertificates()
    const open = new Application(0, stage.kafka(), stage.notes)
    const secured = new Application(1, stage.kafka('shop'), stage.notes)
    try {
      await stage.cluster.start()
      await stage.command(`topic create ${TOPIC} -p ${PARTITIONS}`)
      await open.start()
      await stage.everyPartitionWorks()
      await secureUnderLoad(stage, open, secured, checks)
    } finally {
      await Promise.allSettled([open.stop(), secured.stop()])
      await stage.kill()
    }
  }
}

async function secureUnderLoad(stage: Stage, open: Application, secured: Application, checks: Checks): Promise<void> {
  const steps: Record<string, () => Promise<void>> = {
    'the nodes add secured listeners and the authorizer': () =>
      stage.restartEach(node => addSecuredListeners(node, stage.secrets)),
    'the nodes connect to each other with mutual TLS': () => stage.restartEach(() => useSecuredListeners(stage.nodes)),
    'the application gets a user and ACLs, and moves to the secured ports': async () => {
      await addUsers(stage)
      await secured.start()
      await open.stop()
    },
    'the nodes remove the open listeners': () => stage.restartEach(removeOpenListeners),
    'the administrator changes its password': () => changeAdminPassword(stage),
    'the open ports are closed, and a user without rights is refused': () => expectSecured(stage),
    'the cluster continues after kill -9 of the controller': () => killController(stage)
  }
  for (const [name, step] of Object.entries(steps)) {
    const measured = async (): Promise<void> => {
      stage.silences.begin()
      await step()
      await stage.everyPartitionWorks()
      const longestMs = Math.round(stage.silences.longestMs)
      console.log(`        longest time without an acknowledgement in any partition: ${longestMs} ms`)
    }
    if (!(await checks.check(name, measured, { limitMs: STEP_LIMIT_MS }))) return
  }
  await checkHealth(stage.monitored, stage.secrets, checks)
  await checks.check('no acknowledged record is lost, the group reads everything, and all replicas are equal', () =>
    expectAllRecords(stage, secured)
  )
}

async function addUsers(stage: Stage): Promise<void> {
  await stage.command('user add admin --password-stdin', stage.password)
  await stage.logInAsAdmin()
  for (const user of ['shop', 'guest']) await stage.command(`user add ${user} --password-stdin`, stage.password)
  await stage.command(`acl allow shop --producer --topic ${TOPIC}`)
  await stage.command(`acl allow shop --consumer --topic ${TOPIC} --group ${GROUP}`)
}

async function changeAdminPassword(stage: Stage): Promise<void> {
  await stage.command('user list')
  await stage.command('acl list')
  const password = randomUUID()
  await stage.command('user add admin --replace --password-stdin', password)
  await stage.logInAsAdmin(password)
}

async function expectSecured(stage: Stage): Promise<void> {
  for (const port of stage.nodes.flatMap(each => [each.port, each.controllerPort])) {
    assert.ok(await isFree(port), `nothing listens on port ${port}`)
  }
  const producer = stage.kafka('guest').producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  try {
    await assert.rejects(producer.send({ topic: TOPIC, messages: [{ value: 'refused' }] }), /authorization failed/i)
  } finally {
    await producer.disconnect()
  }
}

async function killController(stage: Stage): Promise<void> {
  const node = stage.cluster.process(await stage.controller())
  await node.kill()
  await stage.everyPartitionWorks()
  assert.notEqual(await stage.controller(), node.nodeId)
  await node.start()
  await stage.inSync()
}

async function expectAllRecords(stage: Stage, application: Application): Promise<void> {
  const { notes, nodes } = stage
  await application.stopProducing()
  await stage.inSync()
  await stage.command(`acl allow guest --consumer --topic ${TOPIC} --group *`)
  const kafka = stage.kafka('guest')
  const admin = kafka.admin()
  await admin.connect()
  const ends = await admin.fetchTopicOffsets(TOPIC).finally(() => admin.disconnect())
  const stored = ends.reduce((sum, each) => sum + Number(each.high), 0)
  await eventually(async () => notes.consumedRecords >= stored, Boolean, {
    what: 'the group to finish',
    limitMs: WAIT_LIMIT_MS,
    pauseMs: 20
  })
  await application.stop()
  const records = await read(kafka, TOPIC, stored)
  await Promise.all(stage.cluster.processes.map(each => each.stop()))
  const directories = nodes.map(each => each.directory)
  const wrong = [...notes.wrong]
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const ids = records.filter(each => each.partition === partition).map(each => Number(each.value))
    wrong.push(...checkPartition(partition, ids, notes), ...checkCopies(directories, partition))
  }
  console.log(`        ${notes.ackedRecords} records acknowledged, ${notes.consumedRecords} consumed`)
  assert.deepEqual(wrong.slice(0, 20), [])
}
