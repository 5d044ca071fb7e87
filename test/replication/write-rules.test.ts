// Which appends the write rules refuse.
import { test } from 'tap'
import { ErrorCode } from '../../protocol/errors.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import { writeRulesOf } from '../../replication/metadata/write-rules.ts'
import { USUAL_RULES, type WriteRules, writeRefusal } from '../../replication/write-rules.ts'

function refusalsWith(changes: Partial<WriteRules>) {
  const rules = { ...USUAL_RULES, ...changes }
  return { new: writeRefusal(rules, 'new'), continuation: writeRefusal(rules, 'continuation') }
}

test('a pause lets open transactions finish, and a read-only partition takes nothing', async t => {
  const paused = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: 'paused' }
  const readOnly = { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: 'a copy' }
  t.strictSame(refusalsWith({}), { new: null, continuation: null })
  t.strictSame(refusalsWith({ pauseReason: 'paused' }), { new: paused, continuation: null })
  t.strictSame(refusalsWith({ pauseReason: 'paused', readOnlyReason: 'a copy' }), {
    new: readOnly,
    continuation: readOnly
  })
})

test('a deleted copy does not become writable', async t => {
  const before = { ...USUAL_RULES, readOnlyReason: 'a copy' }
  t.equal(writeRulesOf(new MetadataImage(), 'deleted', 'orders', before).readOnlyReason, 'a copy')
})
