import"./chunk-RLEMN4JP.js";
