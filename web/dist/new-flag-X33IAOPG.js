import{a as o,b as r,c as m,d as p}from"./chunk-RMAGWDPU.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
