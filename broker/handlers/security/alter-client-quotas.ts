// AlterClientQuotas, versions 0-1 (KIP-546): sets and removes quotas. Responds when the live brokers know the change.
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { decideAlterClientQuotas } from '../../../replication/controller/client-quotas.ts'
import { forwarded } from '../base/handler.ts'

export const onAlterClientQuotas = forwarded(
  alterClientQuotas,
  async (request, _context, { controller }) => ({
    entries: await controller.decideAndShow(image => decideAlterClientQuotas(image, request))
  }),
  ({ entries }, outcome) => ({ entries: entries.map(({ entity }) => ({ entity, ...outcome })) })
)
