import"./chunk-MRIGCWUV.js";
