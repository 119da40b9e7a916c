// This takes the place of the guide's partner.js, and calls the test's receiver.
import { permanent } from "interlok-ha";

export async function callPartner(action, request, { key, signal }) {
  if (request.item === "piano") {
    throw permanent("we sell no pianos");
  }

  const response = await fetch(`${process.env.PARTNER}/${action}`, {
    method: "POST",
    headers: { "Idempotency-Key": key },
    body: [request.item, request.receipt].join(" ").trim(),
    signal,
  });
  return response.text();
}
