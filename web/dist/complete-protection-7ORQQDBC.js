import{a as o}from"./chunk-ZBCHSF5G.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{o as completeProtection};
