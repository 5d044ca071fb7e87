// moldau transaction: list, abort.
import { type Command, InvalidArgumentError } from 'commander'
import { MoldauError } from '../../protocol/failure.ts'
import { listed } from '../../protocol/listing.ts'
import { ageText } from '../operations/quantities.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { abortRecords, fence } from '../operations/requests/transactions.ts'
import { blockedBy, HANGING, type OpenTransaction, openTransactions, ownerOf } from '../operations/transactions.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from './base/connection-flags.ts'
import { printJson, printLine, printTable } from './base/print.ts'

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List open transactions, the oldest first, with the partitions in which they block consumers.')
    .action(list)
  withConnection(command.command('abort'))
    .description('Abort an open transaction. Its producer gets an error and has to be started again.')
    .argument('[ID]', 'the transactional id')
    .option('--producer <NUMBER>', 'the producer id, instead of the transactional id', parseProducerId)
    .action(abort)
}

function parseProducerId(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('Write a number that moldau transaction list shows.')
  return Number(text)
}

async function list(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const open = await withRemote(flags, remote => remote.persist(() => openTransactions(remote)))
  const rows = open.map(viewOf)
  if (flags.output === 'json') return printJson(rows)
  if (rows.length === 0) return printLine('No transaction is open.')
  const cells = rows.map(({ transactionalId, producerId, state, ageMs, timeoutMs }, index) => {
    const blocked = listed(blockedBy(open[index]!), 2)
    return [
      transactionalId,
      producerId,
      state,
      ageText(ageMs),
      timeoutMs === null ? null : ageText(timeoutMs),
      blocked || null
    ]
  })
  printTable(['ID', 'PRODUCER', 'STATE', 'AGE', 'TIME-OUT', 'HOLDS BACK'], cells)
}

function viewOf({ info, producerId, state, sinceMs, undecided }: OpenTransaction) {
  return {
    transactionalId: info?.transactionalId ?? null,
    producerId,
    state,
    ageMs: Math.max(0, Date.now() - sinceMs),
    timeoutMs: state === HANGING ? null : (info?.timeoutMs ?? null),
    holdsBack: undecided.map(({ topic, partition, firstOffset }) => ({ topic, partition, offset: firstOffset }))
  }
}

async function abort(
  id: string | undefined,
  flags: ConnectionFlags & { producer?: number },
  command: Command
): Promise<void> {
  if ((id === undefined) === (flags.producer === undefined)) {
    command.error('name either a transactional id or --producer NUMBER; moldau transaction list shows both')
  }
  await withRemote(flags, async remote => {
    const open = await remote.persist(() => openTransactions(remote))
    const own = open.filter(each =>
      id === undefined ? each.producerId === flags.producer : each.info?.transactionalId === id
    )
    // Prefers the hanging transaction, because the same producer may also have a newer, healthy one.
    const chosen = own.find(({ state }) => state === HANGING) ?? own[0]
    if (chosen !== undefined) return await abortOne(remote, chosen)
    const name = id === undefined ? `producer ${flags.producer}` : `'${id}'`
    throw new MoldauError('ERR_UNKNOWN_NAME', `${name} has no open transaction; see moldau transaction list`)
  })
}

async function abortOne(remote: Remote, transaction: OpenTransaction): Promise<void> {
  const { state, info, undecided } = transaction
  const owner = ownerOf(transaction)
  if (state === HANGING || info === null) {
    for (const records of undecided) await abortRecords(remote, records)
    return printLine(`aborted the hanging transaction of ${owner}`)
  }
  if (state !== 'Ongoing') {
    const message = `the transaction of ${owner} is already decided (${state}); it ends when its partitions are available`
    throw new MoldauError('ERR_REQUEST_FAILED', message)
  }
  await fence(remote, info)
  printLine(`aborted the transaction of ${owner}, unless it was committed just now; start that producer again`)
}
