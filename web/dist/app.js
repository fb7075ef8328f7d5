import"./chunk-PSLV5E7U.js";
