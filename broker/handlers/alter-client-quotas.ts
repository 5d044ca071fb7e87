// AlterClientQuotas, versions 0-1.
import { alterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { handler } from './handler.ts'

export const onAlterClientQuotas = handler(alterClientQuotas, () => ({}))
