// ACLs and filters with their expected results. The comparison with Apache Kafka uses these cases too.
import {
  type Acl,
  type AclFilter,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource
} from '../../../protocol/acls.ts'
import { aclOf, DENY } from './users.ts'

const FAULTS: readonly Partial<Acl>[] = [
  { resourceType: AclResource.ANY },
  { resourceType: 99 },
  { resourceType: AclResource.CLUSTER },
  { resourceName: '' },
  { patternType: AclPattern.MATCH },
  { patternType: AclPattern.ANY },
  { operation: AclOperation.ANY },
  { operation: 99 },
  { permissionType: AclPermission.ANY },
  { principal: 'alice' },
  { host: '' },
  { host: '10.0.0.0/33' },
  { host: 'name/8' },
  { host: '::ffff:10.0.0.0/104' }
]

export const INVALID_ACLS: readonly Acl[] = FAULTS.map(fault => aclOf('READ TOPIC', 'orders', fault))

export const STORED_ACLS: readonly Acl[] = [
  aclOf('WRITE TOPIC', 'orders', { ...DENY, host: '10.0.0.1/8' }),
  aclOf('READ TOPIC', 'orders'),
  aclOf('READ TOPIC', 'ord', { patternType: AclPattern.PREFIXED, host: '2001:db8::/32' }),
  aclOf('ALL TOPIC', '*', { principal: 'User:*' }),
  aclOf('READ GROUP', 'orders', { principal: 'User:bob' })
]

/** Each filter, with the positions of the stored ACLs that it matches. */
export const FILTERS: readonly [Partial<AclFilter>, number[]][] = [
  [{}, [0, 1, 2, 3, 4]],
  [{ resourceTypeFilter: AclResource.GROUP }, [4]],
  [{ resourceNameFilter: 'orders' }, [0, 1, 4]],
  [{ resourceNameFilter: '' }, []],
  [{ resourceNameFilter: '*', patternTypeFilter: AclPattern.LITERAL }, [3]],
  [{ resourceNameFilter: 'order', patternTypeFilter: AclPattern.MATCH }, [2, 3]],
  [{ resourceNameFilter: 'orders', patternTypeFilter: AclPattern.PREFIXED }, []],
  [{ patternTypeFilter: AclPattern.PREFIXED }, [2]],
  [{ principalFilter: 'User:alice' }, [0, 1, 2]],
  [{ hostFilter: '10.0.0.1/8' }, [0]],
  [{ hostFilter: '10.0.0.1' }, []],
  [{ operation: AclOperation.READ }, [1, 2, 4]],
  [DENY, [0]]
]
