import { type ServiceError, status } from "@grpc/grpc-js";

/** @returns "OK", or the code and text that the call ended with */
export async function outcomeOf(answer: Promise<unknown>): Promise<string> {
  try {
    await answer;
    return "OK";
  } catch (error) {
    const { code, details } = error as ServiceError;
    return `${status[code]}: ${details}`;
  }
}
