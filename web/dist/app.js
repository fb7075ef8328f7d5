import"./chunk-EV72474B.js";
