// Partitions whose names differ only in case, on file systems that ignore case.
import { test } from 'tap'
import type { Log } from '../../../storage/log/log.ts'
import { Machine, valuesOf } from '../journal/fixture.ts'
import { config } from '../log/fixture.ts'
import { topicId } from './fixture.ts'

const LOWER = { topic: 't', partition: 0 }
const UPPER = { topic: 'T', partition: 0 }

async function withLower(): Promise<Machine> {
  const machine = new Machine()
  machine.files.system = 'macos'
  await machine.start()
  await machine.append([await machine.log(0)], 'lower')
  return machine
}

function openUpper({ agenda, catalog }: Machine): Promise<Log> {
  return agenda.settled(catalog.getOrCreate(UPPER, topicId(2), config))
}

test('the second log stays offline, is logged once, and its removal leaves the first alone', async t => {
  const machine = await withLower()
  const refusal = { message: 'T-0: the file system ignores case, and the directory belongs to t-0' }
  t.equal(machine.catalog.begin(UPPER, topicId(2), config), null)
  await t.rejects(openUpper(machine), refusal)
  t.equal(machine.events.filter(each => each.event === 'log-name-taken').length, 1)
  machine.end('kill')
  await machine.start()
  await t.rejects(openUpper(machine), refusal, 'also before the first log is open')
  await machine.agenda.settled(machine.catalog.remove(UPPER))
  t.strictSame(await machine.valuesAfter('drop'), ['lower'])
})

test('a log without files keeps its name too', async t => {
  const machine = await withLower()
  t.ok(machine.catalog.begin({ ...UPPER, partition: 1 }, topicId(2), config))
  await t.rejects(machine.log(1), { code: 'ERR_LOG_OFFLINE' })
})

test('a log that is created during the removal of the other one waits for it', async t => {
  const machine = await withLower()
  void machine.catalog.remove(LOWER)
  t.equal(machine.catalog.begin(UPPER, topicId(2), config), null)
  await machine.append([await openUpper(machine)], 'upper')
  machine.end('drop')
  await machine.start()
  t.strictSame(await machine.agenda.settled(valuesOf(await openUpper(machine))), ['upper'])
})

test('the name is free when the directory of a deleted topic has been quarantined', async t => {
  const machine = await withLower()
  machine.end('kill')
  const { spellings } = await machine.start()
  await t.rejects(openUpper(machine))
  t.strictSame(spellings.takeUnblocked(), [])
  await machine.agenda.settled(machine.catalog.quarantineStrays())
  t.strictSame(spellings.takeUnblocked(), ['T-0'])
  t.equal((await openUpper(machine)).logEndOffset, 0)
})
