import{a as o}from"./chunk-AHIVK4FY.js";import"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{o as letEditorsKill};
