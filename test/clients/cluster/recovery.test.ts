// What follows a failed attempt to write a batch, for every combination of facts.
import { test } from 'tap'
import { ResponseError } from '../../../clients/cluster/errors.ts'
import { type BatchFacts, type Cause, causeOf, recoveryOf } from '../../../clients/cluster/produce/recovery.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'

const NUMBERED: BatchFacts = {
  hasSequence: true,
  isPipelined: false,
  mayBeStored: false,
  isPiece: false,
  isBehindGap: false,
  isAbandoned: false,
  isDivisible: false,
  isTransactional: false,
  isIdReplaceable: false
}
const CAUSES: Cause[] = ['transient', 'sequence-gap', 'records', 'permanent']
const NAMES = Object.keys(NUMBERED).slice(1)
const ALL = Array.from({ length: 2 ** NAMES.length }, (_, bits) => ({
  ...NUMBERED,
  ...Object.fromEntries(NAMES.map((name, index) => [name, (bits >> index) % 2 === 1]))
})).flatMap(facts => CAUSES.map(cause => ({ ...facts, cause, recovery: recoveryOf(facts, cause) })))

test('each kind of failure has its recovery', async t => {
  for (const [facts, cause, expected] of [
    [{ mayBeStored: true }, 'transient', 'resend'],
    [{ isAbandoned: true }, 'transient', 'fail'],
    [{ isDivisible: true }, 'records', 'split'],
    [{}, 'records', 'fail'],
    [{ isDivisible: true }, 'permanent', 'fail'],
    [{ isIdReplaceable: true }, 'permanent', 'replace-id'],
    [{ isPipelined: true }, 'sequence-gap', 'resend-as-new'],
    [{ isPiece: true }, 'sequence-gap', 'resend-whole'],
    [{}, 'sequence-gap', 'resend-with-new-id'],
    [{ mayBeStored: true }, 'sequence-gap', 'fail-with-id'],
    [{ mayBeStored: true, isBehindGap: true }, 'sequence-gap', 'resend-with-new-id'],
    [{ hasSequence: false }, 'sequence-gap', 'fail']
  ] as const)
    t.equal(recoveryOf({ ...NUMBERED, ...facts }, cause), expected, `${cause}, ${JSON.stringify(facts)}`)
})

test('a gap gives a new id only to a batch that is not stored, and never in a transaction', async t => {
  const renewed = ALL.filter(each => each.recovery === 'resend-with-new-id')
  t.ok(renewed.length > 0)
  t.strictSame(
    renewed.filter(each => each.isTransactional || ((each.mayBeStored || each.isPiece) && !each.isBehindGap)),
    []
  )
})

test('only the errors that single records can cause lead to a split', async t => {
  const codes = ['INVALID_RECORD', 'MESSAGE_TOO_LARGE', 'TOPIC_AUTHORIZATION_FAILED', 'NOT_ENOUGH_REPLICAS'] as const
  const errors = codes.map(name => new ResponseError(ErrorCode[name], 'topic orders'))
  t.strictSame([...errors, new MoldauError('ERR_TIMEOUT', 'silent'), new TypeError('bug')].map(causeOf), [
    'records',
    'records',
    'permanent',
    'transient',
    'transient',
    'permanent'
  ])
})
