// Puts the guard from rights.ts in front of a handler. Without an authorizer, the handler is called directly.
import type { Api } from '../../protocol/schema.ts'
import { Check } from './base/check.ts'
import type { Handler } from './base/handler.ts'
import { RIGHTS, type Row } from './rights.ts'

export function withRights(handler: Handler): Handler {
  const { guard, rights } = RIGHTS[handler.api.name] ?? withoutRow(handler.api)
  if (guard === null) return handler
  return {
    ...handler,
    handle: (request, context, services) =>
      services.authorizer.isEnabled
        ? guard(request, new Check(handler, rights, context, services))
        : handler.handle(request, context, services)
  }
}

function withoutRow({ name }: Api): Row {
  const guard = (): never => {
    throw new Error(`${name} is refused, because the table of rights has no row for it`)
  }
  return { guard, rights: {} }
}
