import"./chunk-LSINYX5F.js";
