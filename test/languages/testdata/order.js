// This delivers one order, as deliverInGo does. Its arguments are the id, and "fails" or "works" for the shipment.
// Unlike deliverInGo, it passes content. The variable AUTHOR is the name that its receipts get.
import { deliver } from "interlok-ha";

const [id, shipment] = process.argv.slice(2);

await deliver("orders", id, async ({ effect }) => {
  const receipt = await effect("charge", () => ({ by: process.env.AUTHOR, cents: 1250 }));
  await effect("ship", ({ key }) => {
    console.log("ship", receipt.by, receipt.cents, key);
    if (shipment === "fails") {
      throw new Error("the carrier is down");
    }
  }, { id: 7 });
}, { item: "kettle" }).catch((error) => console.log(error.message));
