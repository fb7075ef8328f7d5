import{a}from"./chunk-QXSC3JDP.js";import"./chunk-UVYZHRAU.js";import"./chunk-75OZTZV4.js";import"./chunk-5HSUWJQY.js";import"./chunk-3VLQI4JU.js";export{a as completeProtection};
