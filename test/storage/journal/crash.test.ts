// Crashes of a log directory with a journal: at random moments (crash-story.ts), and during its first start.
import { test } from 'tap'
import { formatAhead } from '../../../storage/catalog/directory/log-directory.ts'
import { byForm } from '../../form.ts'
import { topicId } from '../catalog/fixture.ts'
import { Story } from './crash-story.ts'
import { Machine } from './fixture.ts'

const SEEDS = Number(process.env.SEEDS ?? byForm({ short: 20, long: 60 }))

test(`crashes lose no published record and restore no deleted one, with ${SEEDS} seeds`, async t => {
  let restored = 0
  for (let seed = 1; seed <= SEEDS && t.passing(); seed++) {
    restored += await new Story(seed).tell().catch(error => Number(t.fail(`seed ${seed}: ${error.stack}`)))
  }
  t.ok(restored > SEEDS, `${restored} starts restored records from the journal`)
})

test('a log directory survives a power loss although its first start was interrupted', async t => {
  for (let steps = 0; steps < 8; steps++) {
    const machine = new Machine()
    await machine.agenda.happens(machine.open(), steps)
    await new Promise(resolve => setImmediate(resolve))
    machine.end('kill')
    await machine.start()
    await machine.append([await machine.log(0)], 'first')
    t.strictSame(await machine.valuesAfter('drop'), ['first'], `killed after ${steps} steps`)
  }
})

test('a log directory survives a power loss although its first formatting was interrupted', async t => {
  for (let steps = 0; steps < 4; steps++) {
    const machine = new Machine()
    const format = () => formatAhead({ ...machine.options, clusterId: topicId(7) })
    await machine.agenda.happens(format(), steps)
    await new Promise(resolve => setImmediate(resolve))
    machine.end('kill')
    await machine.agenda.settled(format())
    await machine.start()
    await machine.append([await machine.log(0)], 'first')
    t.strictSame(await machine.valuesAfter('drop'), ['first'], `killed after ${steps} steps`)
  }
})

test('a power loss does not undo an interrupted truncation that a start has accepted', t =>
  t.resolves(new Story(2233).tell()))

test('the checkpoint of a removed log deletes no file of the log that takes its name', t =>
  t.resolves(new Story(900002430).tell()))
