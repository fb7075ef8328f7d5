import{Hb as o}from"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{o as Flag};
