// Creating a log and closing it take one sync each. What is left unsynced must survive a power loss at any step.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { formatOffsets, formatPartitionMetadata } from '../../../storage/catalog/directory/checkpoints.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import type { Log } from '../../../storage/log/log.ts'
import { byForm } from '../../form.ts'
import { alarmsOf, Machine, put, valuesOf } from '../journal/fixture.ts'
import { config } from '../log/fixture.ts'
import { topicId } from './fixture.ts'
import { answersOf, appendEpoch } from './sample-log.ts'

const OF_KAFKA = '/data/.kafka_cleanshutdown'
const POWER_LOSSES = byForm({
  short: ['mixed'] as const,
  long: ['drop', 'mixed', 'mixed', 'mixed'] as readonly ('drop' | 'mixed')[]
})

async function startWith(machine: Machine, count: number, id = 1): Promise<Log[]> {
  const catalog = await machine.start()
  const open = (partition: number) =>
    catalog.getOrCreate({ topic: 't', partition }, topicId(id), { ...config, indexIntervalBytes: 100 }, true)
  return await machine.agenda.settled(Promise.all(Array.from({ length: count }, (_, partition) => open(partition))))
}

function stop({ agenda, catalog }: Machine): Promise<void> {
  return agenda.settled(catalog.close({ brokerEpoch: 7 }))
}

async function appendEpochs(machine: Machine, logs: readonly Log[], ...epochs: number[]): Promise<void> {
  for (const epoch of epochs) for (const log of logs) appendEpoch(log, epoch)
  await machine.agenda.drain()
}

function answers({ agenda }: Machine, logs: readonly Log[]) {
  const withProducers = async (log: Log) => [await answersOf(log), log.state.producers.takeSnapshot()]
  return agenda.settled(Promise.all(logs.map(withProducers)))
}

/** One log has had a checkpoint before its last two epochs, and the other one never. */
async function running(seed = 1) {
  const machine = new Machine({}, seed)
  const logs = await startWith(machine, 2)
  await appendEpochs(machine, logs.slice(1), 1)
  await machine.agenda.settled(machine.catalog.parts.housekeeping.checkpoint())
  await appendEpochs(machine, logs, 2, 3)
  return { machine, expected: await answers(machine, logs) }
}

test('a log takes one sync to create and one to close, and an idle log none', async t => {
  const machine = new Machine()
  const count = 40
  const expectSyncs = async (each: number, what: string, work: () => Promise<void>): Promise<void> => {
    machine.synced.length = 0
    await work()
    const own = machine.synced.filter(file => file.startsWith('/data/t-'))
    t.equal(own.length, each * count, what)
    t.ok(machine.synced.length - own.length <= 20, `${what}: the others are shared`)
  }
  let logs = (await startWith(machine, 2 * count)).slice(0, count)
  await expectSyncs(1, 'up to the first durable record', () => appendEpochs(machine, logs, 1))
  t.ok(logs.every(log => log.durableEndOffset === 6))
  await appendEpochs(machine, logs, 2, 3)
  await expectSyncs(1, 'a shutdown', () => stop(machine))
  await expectSyncs(0, 'a run without appends', async () => {
    logs = await startWith(machine, count)
    for (const log of logs) log.epochs.assign(4, log.logEndOffset)
    await stop(machine)
  })
  t.notOk(
    logs.some(log => log.state.wasWalked),
    'the start reads no batches'
  )
})

test('a power loss at any step of the creation keeps durable records and their topic id', async t => {
  for (const [seed, kind] of POWER_LOSSES.entries()) {
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const machine = new Machine({}, 100 * seed + steps)
      const logs = await startWith(machine, 2)
      const value = 'x'.repeat(1500)
      for (const log of logs) put(log, value)
      await machine.agenda.run(steps)
      const durable = logs.map(log => log.durableEndOffset > 0)
      isDone = !durable.includes(false)
      machine.end(kind)
      for (const [index, log] of (await startWith(machine, 2)).entries()) {
        if (!durable[index]) continue
        assert.deepEqual(await machine.agenda.settled(valuesOf(log)), [value])
        const metadata = machine.files.readFileSync(`/data/${log.name}/partition.metadata`)
        assert.equal(String(metadata), formatPartitionMetadata(topicId(1)))
      }
      assert.deepEqual(alarmsOf(machine), [])
    }
    t.pass(kind)
  }
})

test('a new topic does not get the records of a log whose partition.metadata was lost', async t => {
  for (const content of [null, Buffer.alloc(0), Buffer.alloc(43), Buffer.from('version: 0\ntopic_')]) {
    const machine = new Machine()
    await machine.append(await startWith(machine, 2), 'old')
    machine.end('drop')
    machine.files.replace('/data/t-0/partition.metadata', content)
    const [log] = await startWith(machine, 1, 2)
    t.equal(log!.logEndOffset, 0)
  }
})

test('a power loss at any step of a shutdown, or after it, changes no answer', async t => {
  for (const [seed, kind] of POWER_LOSSES.entries()) {
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const { machine, expected } = await running(100 * seed + steps)
      isDone = await machine.agenda.happens(machine.catalog.close({ brokerEpoch: 7 }), steps)
      machine.end(kind)
      assert.deepEqual(await answers(machine, await startWith(machine, 2)), expected)
      assert.deepEqual(alarmsOf(machine), [])
      if (isDone) t.strictSame(machine.catalog.cleanShutdown, { brokerEpoch: 7 })
    }
  }
})

test('files that a start has found intact can still be lost', async t => {
  for (const ending of ['crash', 'shutdown', 'shutdown without opening the logs']) {
    for (const [seed, kind] of POWER_LOSSES.entries()) {
      const { machine, expected } = await running(seed)
      await stop(machine)
      await startWith(machine, ending.includes('without') ? 0 : 2)
      if (ending !== 'crash') await stop(machine)
      t.equal(machine.files.sizeOf(OF_KAFKA), null, 'other programs have to recover the logs')
      machine.end(kind)
      t.strictSame(await answers(machine, await startWith(machine, 2)), expected, ending)
    }
  }
})

test("the next checkpoint syncs what a shutdown has left, and allows Kafka's clean-shutdown file", async t => {
  const { machine } = await running()
  await stop(machine)
  await startWith(machine, 2)
  await machine.agenda.settled(machine.catalog.parts.housekeeping.checkpoint())
  await stop(machine)
  const contents = () =>
    machine.files
      .filesUnder('/data')
      .filter(file => /index$|partition\.metadata|leader-epoch|moldau-topic/.test(file))
      .map(file => [file, machine.files.readFileSync(file)])
  const before = contents()
  machine.end('drop')
  t.strictSame(contents(), before)
  t.not(machine.files.sizeOf(OF_KAFKA), null)
})

test('the record of a shutdown is ignored once another program has used the directory', async t => {
  const { machine, expected } = await running()
  await stop(machine)
  machine.files.replace('/data/recovery-point-offset-checkpoint', Buffer.from(formatOffsets([])))
  t.strictSame(await answers(machine, await startWith(machine, 2)), expected)
  t.equal(machine.catalog.cleanShutdown, null)
})

test('a record that becomes durable during a shutdown survives the deletion of the journal', async t => {
  for (let steps = 0, isClosed = false; !isClosed; steps++) {
    const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
    // After the truncation of an epoch, the shutdown runs a checkpoint. That leaves time for a commit of the journal.
    await appendEpochs(machine, [log], 9)
    await machine.agenda.settled(checkpoint(log.state))
    await machine.agenda.settled(log.truncateTo(1))
    await machine.append([log], 'second')
    const closing = machine.catalog.close({ brokerEpoch: 7 })
    await machine.agenda.run(steps)
    isClosed = log.isOffline
    if (!isClosed) await machine.append([log], 'late')
    await machine.agenda.settled(closing)
    const { durableEndOffset } = log
    t.ok((await machine.valuesAfter('drop')).length >= durableEndOffset)
  }
})

test('the first checkpoint after a start keeps the snapshot at the recorded recovery point', async t => {
  const { machine } = await running()
  await stop(machine)
  const log = (await startWith(machine, 2))[1]!
  const { recoveryPoint } = log
  await appendEpochs(machine, [log], 4)
  await machine.agenda.settled(checkpoint(log.state))
  t.ok(log.state.snapshots.offsets.includes(recoveryPoint))
})

test('a shutdown leaves no truncated epoch in the file, because Kafka would keep it', async t => {
  for (const cut of [4, 6]) {
    const machine = new Machine()
    const [log] = (await startWith(machine, 1)) as [Log]
    await appendEpochs(machine, [log], 1, 3)
    await machine.agenda.settled(checkpoint(log.state))
    await machine.agenda.settled(log.truncateTo(cut))
    await appendEpochs(machine, [log], 2, 4)
    await stop(machine)
    t.equal(String(machine.files.readFileSync('/data/t-0/leader-epoch-checkpoint')), log.state.epochs.format())
  }
})

test('Kafka may have enlarged the indexes, and ended before it wrote a checkpoint file', async t => {
  const { machine } = await running()
  await machine.agenda.settled(machine.catalog.parts.housekeeping.checkpoint())
  const logs = [...machine.catalog.all()].sort((one, other) => one.name.localeCompare(other.name))
  await appendEpochs(machine, logs.slice(1), 4)
  const expected = await answers(machine, logs)
  await stop(machine)
  for (const file of machine.files.filesUnder('/data').filter(each => /\.(time)?index$/.test(each))) {
    machine.files.replace(file, Buffer.concat([machine.files.readFileSync(file)!, Buffer.alloc(240)]))
  }
  t.strictSame(await answers(machine, await startWith(machine, 2)), expected)
})

test('the journal does not restore a first batch that was truncated', async t => {
  const machine = new Machine()
  const logs = await startWith(machine, 2)
  await machine.append(logs, 'first')
  await machine.agenda.settled(logs[0]!.truncateTo(0))
  t.strictSame(await machine.valuesAfter('drop'), [])
})

test('where directories cannot be synced, the files of a new log are', async t => {
  const machine = new Machine()
  Object.assign(machine.files, { lacksDirectorySyncs: () => true })
  await appendEpochs(machine, await startWith(machine, 2), 1)
  for (const name of ['partition.metadata', '00000000000000000000.log'])
    t.ok(machine.synced.includes(`/data/t-1/${name}`), name)
})
