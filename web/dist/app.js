import"./chunk-QZDF4TDV.js";
