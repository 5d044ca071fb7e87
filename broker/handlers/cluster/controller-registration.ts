// ControllerRegistration, version 0: a controller registers its address and its features (KIP-919).
import { controllerRegistration } from '../../../protocol/messages/controller-registration.ts'
import { handler } from '../base/handler.ts'

export const onControllerRegistration = handler(controllerRegistration, (request, _context, { controller }) =>
  controller.registerController(request)
)
