// The index of ACLs when one id is added and deleted repeatedly.
import { test } from 'tap'
import { AclIndex } from '../../../broker/security/acls/acl-index.ts'
import { type Acl, AclOperation, AclPattern, AclPermission, AclResource } from '../../../protocol/acls.ts'

const ALICE = { principal: 'User:alice', clientHost: '127.0.0.1' }
const ACL: Acl = {
  resourceType: AclResource.TOPIC,
  resourceName: 'orders',
  patternType: AclPattern.PREFIXED,
  principal: ALICE.principal,
  host: '*',
  operation: AclOperation.READ,
  permissionType: AclPermission.ALLOW
}

test('deleting an ACL a second time leaves the other ACLs of its resource in effect', async t => {
  const index = new AclIndex()
  const denial = { ...ACL, permissionType: AclPermission.DENY }
  index.set('allows', ACL)
  index.set('denies', denial)
  index.delete('allows')
  index.delete('allows')
  t.strictSame(index.ofResource(ALICE, AclResource.TOPIC, 'orders-eu'), [denial])
})
