// On a terminal, topics and groups are deleted only after a yes.
import { test } from 'tap'
import { groupNames } from '../../../clients/operations/requests/groups.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, type Result, run } from './command-process.ts'
import { startOnTerminal } from './terminal.ts'

function answering(bootstrap: string, line: string, answer: string): Promise<Result> {
  const { child, ended } = startOnTerminal(line.split(' '), { MOLDAU_BOOTSTRAP: bootstrap })
  child.stdin.end(answer)
  return ended
}

test('topic delete says how much goes and where, and only yes deletes', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 2, a: 1, b: 1 })
  await run(broker, ['produce', 'orders'], '1\n2\n3\n')
  const [enter, endOfInput, yes, flag] = await Promise.all([
    answering(broker.bootstrap, 'topic delete orders', '\n'),
    answering(broker.bootstrap, 'topic delete orders', ''),
    answering(broker.bootstrap, 'topic delete a', 'Y\n'),
    answering(broker.bootstrap, 'topic delete b c --yes --if-exists', '')
  ])
  t.match(enter.err, /^orders: 2 partitions, up to 3 records, \d+ B in all replicas\n/)
  t.match(enter.err, `Delete this topic from ${broker.bootstrap}? [y/N] moldau: nothing was changed\n`)
  t.strictSame([enter.code, endOfInput.code], [1, 1])
  shows(t, yes, { code: 0, out: 'deleted a\n', err: /^a: 1 partition, no records\n/ })
  shows(t, flag, { code: 0, out: 'c does not exist\ndeleted b\n', err: '' })
  shows(t, await topicsOf(remote, ['orders']), [{ name: 'orders' }])
})

test('group delete names the offsets that go', longOnly, async t => {
  const { broker, remote } = await brokerWith(t, { orders: 2 })
  await run(broker, ['consume', 'orders', '--exit', '-g', 'billing'])
  const declined = await answering(broker.bootstrap, 'group delete billing', 'no\n')
  shows(t, declined, { code: 1, err: /^billing: its offsets in 2 partitions of orders\nDelete this group from / })
  t.strictSame(await groupNames(remote), ['billing'])
  shows(t, await answering(broker.bootstrap, 'group delete billing', 'yes\n'), { code: 0, out: 'deleted billing\n' })
})
