// The operations that a producer and a consumer need, as in the options --producer and --consumer of kafka-acls.
import type { Operation, ResourceKind } from '../../protocol/acls.ts'

export type Role = 'producer' | 'consumer'

/** The first operation of each list is the essential one: denying it is enough to block the client. */
export const ROLES: Readonly<Record<Role, { readonly [kind in ResourceKind]?: readonly Operation[] }>> = {
  producer: { TOPIC: ['WRITE', 'DESCRIBE', 'CREATE'], TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'] },
  consumer: { TOPIC: ['READ', 'DESCRIBE'], GROUP: ['READ'] }
}
