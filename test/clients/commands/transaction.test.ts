// moldau transaction, and what moldau doctor and moldau group report about transactions.
import { test } from 'tap'
import { connect } from '../../../clients/connection.ts'
import { transactionFindings } from '../../../clients/operations/checks/transactions.ts'
import { committedOffsets } from '../../../clients/operations/requests/groups.ts'
import { openTransactions } from '../../../clients/operations/transactions.ts'
import { producerOn } from '../../broker/transactions/fixture.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

test('moldau transaction lists and aborts open and hanging transactions, and moldau doctor reports them', async t => {
  const settings = { 'transaction.partition.verification.enable': false, 'transaction.state.log.num.partitions': 1 }
  const { broker, remote } = await brokerWith(t, { orders: 1 }, { settings })
  const said = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await run(broker, args)
    return `${code} ${out}${err}`
  }
  t.equal(await said('transaction', 'list'), '0 No transaction is open.\n')
  const place = { connect: () => connect('127.0.0.1', broker.port) }
  const slow = await producerOn(place, 'slow', 2, 600_000)
  const faulty = await producerOn(place, 'faulty', 0)
  await slow.commitOffset('g', 'orders', 0)
  await slow.finish(true)
  await slow.write('orders', 'open')
  await slow.commitOffset('g', 'orders', 1)
  await faulty.produce('orders', 'hanging')
  await run(broker, ['produce', 'orders'], 'plain\n')
  shows(t, await committedOffsets(remote, 'g'), [{ offset: 0 }], 'a group shows its last committed offset meanwhile')

  const id = String(faulty.identity.producerId)
  t.match(
    await said('transaction', 'list'),
    /\nfaulty +\d+ +Hanging .* orders-0 at offset 1\nslow +\d+ +Ongoing .* 10m .*orders-0 at offset 0\n$/
  )
  t.match(
    await said('doctor'),
    new RegExp(`^1 .*problem a transaction of faulty \\(producer ${id}\\) is hanging.*abort --producer ${id}`, 's')
  )
  const ongoing = (await openTransactions(remote)).filter(({ state }) => state === 'Ongoing')
  const sinceMs = ongoing[0]?.sinceMs ?? 0
  shows(t, transactionFindings(ongoing, sinceMs + 1000), [{ level: 'ok' }])
  shows(t, transactionFindings(ongoing, sinceMs + 120_000), [
    { level: 'warning', text: /of slow .* open for 2m.*orders-0 at offset 0/, advice: /times out in 8m/ }
  ])

  t.match(await said('transaction', 'abort'), /^2 .*name either a transactional id or --producer/)
  t.match(await said('transaction', 'abort', 'other'), /^1 .*'other' has no open transaction/)
  t.match(await said('transaction', 'abort', '--producer', id), /^0 aborted the hanging transaction of faulty/)
  t.match(await said('transaction', 'abort', 'slow'), /^0 aborted the transaction of slow/)
  t.equal(await slow.endTxn(true), 'PRODUCER_FENCED')
  t.equal(await said('consume', 'orders', '--from', 'start', '--exit'), '0 plain\n')
})
